// Has the hosts copy named volumes in one direction, after making sure that they have the space.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "cli/migrate/migration.h"

namespace shoal::cli::migrate {

using VolumesByHost = std::map<const Host*, std::set<std::string>>;

// Includes the volumes that a host lacks now, because a task may create them there.
VolumesByHost volumes_of(const Situation& situation, const Group& services);

class VolumeCopies {
 public:
  // `back` means from Shoal to Docker.
  VolumeCopies(Migration& migration, bool back) : migration_(migration), back_(back) {}

  // Returns kResourceExhausted if a host lacks the space. The services may still run.
  Status prepare(const VolumesByHost& volumes);
  // Returns phrases such as "shop_data on h3 (42MB)" for what prepare() has found to copy.
  std::vector<std::string> described(const VolumesByHost& volumes) const;
  Status copy(const VolumesByHost& volumes);

 private:
  Steps steps_for(const char* name, const VolumesByHost& volumes) const;

  Migration& migration_;
  const bool back_;
  Outputs measured_;
};

}  // namespace shoal::cli::migrate
