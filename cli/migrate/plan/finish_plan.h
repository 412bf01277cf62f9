// Decides what `shoal migrate finish` copies, and finds what removing Docker would lose.
#pragma once

#include <string>
#include <vector>

#include "cli/migrate/plan/copies.h"

namespace shoal::cli::migrate {

struct FinishPlan {
  std::vector<std::string> refusals;
  VolumesByHost volumes;  // to copy, or to settle as the operator has chosen
  // Phrases for the volumes, images, containers and directories that only Docker has now.
  std::vector<std::string> only_in_docker;
};

FinishPlan plan_finish(const Situation& situation, const Scope& scope);

// Returns the paths on a host that Shoal's services, containers and volumes use, with one user
// each.
std::map<std::string, std::string> paths_used_by_shoal(const Situation& situation,
                                                       const Host& host);

}  // namespace shoal::cli::migrate
