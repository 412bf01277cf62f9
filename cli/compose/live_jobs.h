// Keeps a job from running when its release has been given up. Such a job is often a migration,
// which would change the data under the release that runs. Pure.
#pragma once

#include "cli/compose/deployment.h"

namespace shoal::cli::compose {

// Returns the key of a service that depends on the job and shares no release with it, or "". All
// servers count as the dependents of a job that has none. It returns "" for any other service.
std::string dependent_that_left(const Deployment& deployment, const std::string& key);

}  // namespace shoal::cli::compose
