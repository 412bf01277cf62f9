// The OCI runtime that buildah calls. It puts the real mounts of `RUN --mount` in the place of
// their placeholders, adds the step's hostname to its hosts file, and then executes runc.
//
// buildah's own mounts differ from Docker's. Version 1.28 deletes the image's files at each target,
// keeps what a step writes to a bind mount, and follows a source's links on the host.
//
// The runtime is shoald under another name. It finds the build's files next to that name:
//
//     WORK/shoal-build-runtime   a link to shoald
//     WORK/context/
//     WORK/mounts/NAME           RunMount::text
//     WORK/mounts/NAME.cache     a link to the cache's directory (build_cache.h)
//     WORK/step/                 the current step's writable copies, claims and new mount points
#pragma once

#include <string>

#include "base/types/result.h"

namespace shoal::worker {

inline constexpr char kBuildRuntimeProgram[] = "shoal-build-runtime";

// Returns the OCI runtime configuration `spec` with the real mounts, whose sources it prepares.
// It waits for locked caches. A cancelled build kills this process, which ends the wait.
Result<std::string> prepare_step_mounts(const std::string& work, const std::string& spec);
// Removes the copies, and the empty mount points that the image did not have before the step.
Status clean_up_step_mounts(const std::string& work);

// Takes runc's arguments, and only returns after a failure.
int build_runtime_main(int argc, char** argv);

}  // namespace shoal::worker
