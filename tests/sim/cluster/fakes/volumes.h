// HostVolumes stands for worker::CopyMarks and the files below it: the local volumes and the bound
// paths of one host. The production judge_copy() decides whether a task may use them. Every change
// outlasts a power failure.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/ports/ports.h"
#include "model/copy_orders.h"
#include "model/data_copy.h"

namespace shoal::cluster_sim {

// The judge follows the data that containers mount here.
inline constexpr char kRowsTarget[] = "/rows";

// The contents of a directory. A container that has it open keeps it through a rename.
struct VolumeFiles {
  std::optional<Instant> written;  // The time of the last write tells the versions apart.
};
using FilesPtr = std::shared_ptr<VolumeFiles>;

struct HostVolumes {
  struct Copy {
    FilesPtr files = std::make_shared<VolumeFiles>();
    std::optional<manager::OutdatedMark> mark;
    std::string last_order;
    WallTime set_aside_at;

    bool has_files() const { return files->written.has_value(); }
  };
  // A move's copy beside its destination.
  struct Staged {
    std::string move;
    FilesPtr verified{};
  };
  enum class Phase : uint8_t { kCreate, kStart };
  // Returns the name of a running container that mounts this storage, or "".
  using UserOf = std::function<std::string(const std::string&)>;

  // Returns null unless the storage has files.
  const Copy* find(const std::string& name) const;
  std::vector<manager::DataCopy> list() const;
  // The mark stays with the name.
  void set_aside(const std::string& name, WallTime now);
  // See CopyMarks::admit().
  Status admit(const std::vector<std::string>& names, manager::CopyOrders task, Phase phase,
               const UserOf& user_of, WallTime now);

  std::map<std::string, Copy> copies;  // by the volume's name, or the path
  std::map<std::string, Staged> staged;
  // For each node that the host has been: the highest generation and index of a leader's call.
  std::map<NodeId, std::pair<uint64_t, uint64_t>> fences;
  bool replaced = false;  // The host has lost an earlier disk.
};

}  // namespace shoal::cluster_sim
