// Says in words which releases a project's services have, and how to go back. Pure.
#pragma once

#include <string>

#include "cli/deploy/plan/facts.h"
#include "model/releases.h"

namespace shoal::cli::deploy {

manager::ServiceCode code_of(const services::ServiceSpec& spec);
// Returns true if `shoal deploy` has created the service for the project.
bool is_deployed_for(const Deployed& deployed, const std::string& project);
manager::ProjectCode running_code(const Facts& facts, const std::string& project);

// Returns some lines, or "" if one release has all services.
std::string describe_mix(const manager::ProjectHistory& history,
                         const manager::ProjectCode& running);
// The same after a failure, when it also matters that all services have one release.
std::string describe_failure(const manager::ProjectHistory& history,
                             const manager::ProjectCode& running);

// Returns the rows of `shoal project history`.
Value::Array history_rows(const manager::ProjectHistory& history,
                          const manager::ProjectCode& running);

}  // namespace shoal::cli::deploy
