// Looks at the files on one host, which neither daemon's API shows.
#pragma once

#include "cli/migrate/engine.h"
#include "cli/migrate/node/volume_mover.h"

namespace shoal::cli::migrate {

// `wanted` has the lists Volumes, Paths and Services, and the flag Images. Sources has Docker's
// name for a volume, if that differs. A SIDE is Docker or Shoal. The result has these members:
//
//     Volumes.NAME        State and Newest (plan/copies.h), or only Problem
//     Volumes.NAME.SIDE   Path, Bytes, Inodes, Modified, Changed, InUse, the Problem that prevents
//                         a copy, and the PartialBytes and PartialInodes of an interrupted one
//     Free.SIDE           the Bytes and Inodes that volumes can still take
//     Paths.PATH          for a path that leads into Docker's directory, the part below that
//     Anonymous.SIDE      Service, Target and Path of each anonymous volume that has data
//     Images              the result of missing_images()
Result<Value> examine_host(Engine& docker, Engine& shoal, VolumeMover& volumes,
                           const Value& wanted);

}  // namespace shoal::cli::migrate
