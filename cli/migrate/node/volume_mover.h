// Copies named volumes between dockerd and shoald on one host.
//
// A copy is made beside its destination, synced, and then renamed into place. Nothing is written
// into a volume that has files, and Docker's files are never deleted. One small file for each
// volume says which side has the newest data, so an interrupted copy can be repeated or undone:
//
//     (no file)   Docker has the data, and a volume of that name in Shoal is unrelated.
//     copying     Docker has the data. Shoal's volume is empty.
//     copied      The copy is complete. It counts as `moved` once it has been renamed.
//     moved       Shoal has the data.
//     returned    Docker has the data again, and Shoal's volume is to be removed if unchanged.
//
// Only one process may use a directory at a time.
#pragma once

#include <string>
#include <vector>

#include "cli/migrate/engine.h"

namespace shoal::cli::migrate {

class VolumeMover {
 public:
  VolumeMover(Engine& docker, Engine& shoal, std::string directory)
      : docker_(docker), shoal_(shoal), directory_(std::move(directory)) {}

  // Returns the state of each volume that has one, by name. It is never `copied`.
  Result<Value> states();

  // Returns {Sizes: {NAME: BYTES}, Free: BYTES} for the volumes that take() would copy, or with
  // `back`, give_back(). Fails if one of them could not be copied.
  Result<Value> measure(const std::vector<std::string>& names, bool back);

  // Gives Shoal the definition of a volume whose data is on a device or in a plugin.
  Status declare(const std::string& name);
  // Both do nothing for such a volume, and nothing if they have succeeded before.
  Status take(const std::string& name);
  // Returns a sentence for the user, or an empty string.
  Result<std::string> give_back(const std::string& name);

 private:
  struct Sides {
    std::optional<Value> docker;
    std::optional<Value> shoal;
    std::string state;

    bool is_plain() const;
    bool needs_take() const;
    bool needs_return() const;
  };

  Result<Sides> inspect(const std::string& name);
  std::string state_path(const std::string& name) const;
  Status set_state(const std::string& name, std::string_view state);
  // Returns the path of the copy, which is beside the files of the volume `to`.
  Result<std::string> copy_beside(const Value& from, const Value& to);
  Result<std::string> copy_back(const std::string& name, const Value& from);

  Engine& docker_;
  Engine& shoal_;
  const std::string directory_;
};

}  // namespace shoal::cli::migrate
