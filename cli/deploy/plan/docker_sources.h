// Finds the volumes in which a project has left its data on Docker Engine. Pure.
#pragma once

#include <string>
#include <vector>

#include "cli/deploy/plan/stack.h"

namespace shoal::cli::deploy {

// Returns Docker's counterpart of Shoal's volume `name`, at most one for each surveyed node. For a
// volume that stands in for an anonymous one, that is the volume of the replica's container.
std::vector<DockerVolume> docker_sources(const Facts& facts, const std::string& stack,
                                         const std::string& name);

}  // namespace shoal::cli::deploy
