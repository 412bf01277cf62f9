// Has the hosts copy named volumes as plan/copies.h decides. `back` means from Shoal to Docker.
#pragma once

#include "cli/migrate/migration.h"
#include "cli/migrate/plan/copies.h"

namespace shoal::cli::migrate {

// Creates the volumes whose data is on a device or in a plugin. The services may still run.
Status declare_volumes(Migration& migration, const VolumesByHost& volumes, bool back);
Status copy_volumes(Migration& migration, const VolumesByHost& volumes, bool back);

}  // namespace shoal::cli::migrate
