// CopyMarks keeps one copy of a service's data live. It marks the copies that a move has left on
// this node, sets files aside and brings them back, and carries out what model/copy_orders.h
// decides.
//
// A name is that of a local volume, or an absolute path. All marks are in the file DIRECTORY/
// copy-marks, so a mark can precede its files and outlast them. A copy that is set aside is an
// ordinary volume or path with a further suffix. No call deletes a user's file.
//
// Thread rule: any thread that does not hold the table's lock. The calls block on local disks.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "model/copy_orders.h"
#include "model/data_copy.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

class ContainerTable;
class Volumes;

class CopyMarks {
 public:
  // The version of the file's format. It rises only when older daemons would misread the file.
  static constexpr uint32_t kVersion = 1;
  // Beyond this number, the entries without files are forgotten, and then those without a mark.
  static constexpr size_t kMaxEntries = 4096;

  // A task's container is created while its predecessor may still run, and started afterwards.
  enum class Phase { kCreate, kStart };

  // `turn` serializes the creation and the removal of `volumes`. The references outlive the object.
  CopyMarks(const std::string& directory, Volumes& volumes, std::mutex& turn,
            const ContainerTable& table)
      : path_(directory + "/copy-marks"), volumes_(volumes), turn_(turn), table_(table) {}

  // Returns the path of the files.
  std::string place_of(const std::string& name) const;
  bool has_files(const std::string& name) const;
  // Returns true for storage on a device, in a plugin or on a network file system.
  bool is_shared(const std::string& name) const;
  // Returns the copies that have files: the named local volumes, and whatever is marked or set
  // aside. A mark without files has DataCopy::only_mark set.
  Result<std::vector<manager::DataCopy>> list();
  // Also returns the mark of a directory that contains the path.
  Result<std::optional<manager::OutdatedMark>> mark_of(const std::string& name);

  // These calls are durable when they return, and can be repeated.
  Status mark_outdated(const std::string& name, const manager::OutdatedMark& mark);
  // Removes only a mark of the move `move`, or any mark if `move` is empty.
  Status clear(const std::string& name, const std::string& move = "");
  // Leaves an empty directory or file, with the mark. Returns the files' new name, or "" if there
  // are none. The caller has checked that no container uses them.
  Result<std::string> set_aside(const std::string& name);

  // Prepares the storage that a task's container mounts. It changes nothing unless judge_copy()
  // accepts all of it.
  Status admit(const containers::ContainerSpec& spec, manager::CopyOrders task, Phase phase);

 private:
  struct Entry {
    std::optional<manager::OutdatedMark> mark{};
    std::string last_order{};  // For a copy that was set aside: the order that is bringing it back.
    std::string original{};    // of a copy that was set aside; a volume's name tells it too
  };
  using Entries = std::map<std::string, Entry>;

  // The caller of the remaining methods holds mutex_.
  Status load();
  Status save(const std::string& name, Entry entry);
  // Returns the name of the marked copy that contains `name`, or else `name`.
  std::string marked_name(const std::string& name) const;
  Entry entry_of(const std::string& name) const;
  void remove_if_empty(const std::string& name);
  std::string user_of(const std::string& name) const;
  Result<std::string> move_aside(const std::string& name);
  Status bring_back(const manager::CopyOrder& order);
  Status carry_out(const manager::CopyOrder& order, manager::CopyStep step);

  const std::string path_;
  Volumes& volumes_;
  std::mutex& turn_;
  const ContainerTable& table_;

  std::mutex
      mutex_;  // It guards the members below, and is taken before turn_ and the table's lock.
  bool loaded_ = false;
  Entries entries_;
};

}  // namespace shoal::worker
