// Finds the changes that a comparison of specs misses: data left behind, and edited files. Pure.
#pragma once

#include "cli/deploy/plan/plan.h"

namespace shoal::cli::deploy {

// Returns whether `path` may be what the service's bind `source` was called before the project's
// directory was renamed.
bool may_be_former_path(const Value& spec, const std::string& source, const std::string& path);

// Returns whether find_edited_files() needs the nodes' surveys.
bool binds_files_elsewhere(const Facts& facts);

// These two take a service of the stack that is already deployed.
// Adds a risk for each place at which the service has had data, and would start empty.
void find_left_storage(Plan& plan, const Facts& facts, const Service& service);
// Returns the bound files that have changed since the service's tasks started. Adds a risk for each
// edit that no task would get, because its node has another file.
std::set<std::string> find_edited_files(Plan& plan, const Facts& facts, const Service& service);

}  // namespace shoal::cli::deploy
