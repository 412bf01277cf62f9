// Describes what a Compose project has on one host, for `shoal deploy`. It changes nothing.
#pragma once

#include "cli/migrate/engine.h"

namespace shoal::cli::migrate {

// `wanted` has the name Project, the lists Storage (paths and Shoal's volumes) and Images, and
// Compare with Path, Entries and Exact. The result has these members, and omits what the host
// cannot tell:
//
//     Difference          the result of first_different_file()
//     Storage.NAME        the result of describe_storage()
//     Images.NAME         when the image was built, in seconds since 1970
//     Containers.ENGINE   the project's containers in Shoal and in Docker, as the API lists them,
//                         with only Id, State, Mounts and Compose's Labels
Result<Value> survey_project(Engine& docker, Engine& shoal, const Value& wanted);

// Returns Content, which is "missing", "empty" or "files", or null if the path cannot be read.
// Modified is the time of the newest file in seconds. A very large directory has none.
// A regular file has Edited, in nanoseconds, and a small one with text also has its Digest.
Value describe_storage(const std::string& path);

}  // namespace shoal::cli::migrate
