// Copies volumes between dockerd and shoald on one host.
//
// Each operation first compares both copies with their record (volume_records.h). A copy is made
// beside its destination, synced, and then renamed into place. Nothing is written into a volume
// that has files. The only files that are ever deleted are an incomplete copy, and Shoal's after
// they were copied back.
#pragma once

#include <string>

#include "base/runtime/unique_fd.h"
#include "cli/migrate/engine.h"
#include "cli/migrate/node/volume_records.h"

namespace shoal::cli::migrate {

class VolumeMover {
 public:
  VolumeMover(Engine& docker, Engine& shoal, std::string directory)
      : docker_(docker), shoal_(shoal), records_(std::move(directory)) {}

  // Waits until no other mover uses the directory. A step goes on when the manager's command is
  // killed, and `cp` goes on when the step is killed, so `cp` holds this lock too.
  Status lock();

  // Returns the state of each volume that has one, by name. It is never `copied`.
  Result<Value> states();
  // Returns a volume's entry in the report of examine.h, or null if there is nothing to compare.
  // `source` is Docker's name for the volume, if that differs.
  Result<Value> compare(const std::string& name, const std::string& source = "");

  // Gives Shoal, or with `back` Docker, the definition of a volume whose data is on a device or in
  // a plugin.
  Status declare(const std::string& name, bool back);

  // Both do nothing for such a volume, and nothing if they have succeeded before. If both copies
  // have changed, they fail unless `chosen` names a side. They return sentences for the user.
  Result<std::string> take(const std::string& name, const std::string& chosen = "");
  Result<std::string> give_back(const std::string& name, const std::string& chosen = "");

  // Creates Shoal's volume `name` as a copy of Docker's `source`, with further labels. The volume
  // has another name until it is complete, so no container can mount a part of it. If it exists,
  // this succeeds only if it has all of Docker's data.
  Status import_volume(const std::string& name, const std::string& source, const Value& labels);
  // Returns the files of an interrupted import, which the next one removes.
  Result<FileTree> incomplete_import(const std::string& name);

 private:
  struct Side {
    Engine* engine;
    const char* name;
    Value volume{};  // null if it does not exist
    FileTree tree{};
    CopyCondition condition = CopyCondition::kAbsent;

    bool exists() const { return !volume.is_null(); }
  };
  struct Sides {
    Side docker;
    Side shoal;
    std::string state{};
    std::string newest{};  // empty unless both volumes are plain
  };
  // A finished copy, beside the files of the volume `to`.
  struct Copy {
    Value to;
    FileTree tree;
  };

  Result<Sides> find(const std::string& name, const std::string& source = "");
  Result<Sides> inspect(const std::string& name, const std::string& source = "");
  Status fill_and_rename(const std::string& name, const Side& from, const Value& incomplete);
  Status check_unused(const std::string& name);
  Result<Copy> copy_beside(const Side& from, const Side& to);
  // Moves a volume's files into a new volume of the same daemon.
  Result<std::string> set_aside(const Side& side);
  Result<std::string> copy_back(const std::string& name, const Sides& sides, bool disputed);

  Engine& docker_;
  Engine& shoal_;
  VolumeRecords records_;
  UniqueFd lock_;
};

}  // namespace shoal::cli::migrate
