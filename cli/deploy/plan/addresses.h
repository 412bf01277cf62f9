// Lists the addresses at which a deployed application answers. Pure.
#pragma once

#include <string>
#include <vector>

#include "cli/deploy/plan/open_ports.h"
#include "cli/deploy/plan/stack.h"

namespace shoal::cli::deploy {

// Returns a line for each published port, such as "http://192.0.2.1:8080 (on every node)".
std::vector<std::string> addresses_of(const Project& project, const Service& service,
                                      const Observation& seen, const Facts& facts,
                                      const NodeAnswers& answers);

}  // namespace shoal::cli::deploy
