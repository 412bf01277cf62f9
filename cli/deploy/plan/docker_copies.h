// Plans the copies of Docker Engine's volumes, and says which of Docker's data stays behind. Pure.
//
// Only a volume that Shoal does not have is ever written, and Docker's files are only read.
#pragma once

#include <map>
#include <string>

#include "cli/deploy/plan/plan.h"

namespace shoal::cli::deploy {

// Adds the warnings that the surveys give. Returns, by node ID, the input of the step
// "examine-project" for each node where Docker has a part of the project.
std::map<std::string, Value> review_docker_data(Plan& plan, const Facts& facts);

// Adds the copies, refusals and warnings that follow from one node's answer to `question`.
void plan_docker_copies(Plan& plan, const Facts& facts, const std::string& node,
                        const Value& question, const Result<Value>& answer);

}  // namespace shoal::cli::deploy
