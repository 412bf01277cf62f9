// Plans the return of a project to a stored release. Pure.
//
// The plan runs no job, starts no stopped service, and leaves all data where it is
// (model/data_ties.h). It removes the services that the release lacks, and nothing else.
#pragma once

#include "cli/deploy/plan/plan.h"
#include "model/releases.h"

namespace shoal::cli::deploy {

// Facts::comparisons must compare the stored files with the release's versions, where it has any.
// With `old_secrets`, secrets go back as configs do. The plan's `lost_policies` and `risks` need
// the user's consent.
Result<Plan> plan_return(const std::string& project, const manager::Release& release, Facts facts,
                         bool old_secrets);

}  // namespace shoal::cli::deploy
