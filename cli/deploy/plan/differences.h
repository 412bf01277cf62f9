// Compares two specs of a service, and describes the differences without their values. Pure.
#pragma once

#include <string>
#include <vector>

#include "cli/deploy/plan/project.h"

namespace shoal::cli::deploy {

// Returns phrases such as "image", "mode" and "variable PASSWORD". The specs must refer to their
// networks, secrets and configs in the same way.
std::vector<std::string> differences(const Value& before, const Value& after);

// Returns true for a label that only records a step of a deployment or a move. It is no difference.
bool is_bookkeeping_label(std::string_view key);

// Returns the keys whose values differ between two objects, in order.
std::vector<std::string> changed_keys(const Value& before, const Value& after);

}  // namespace shoal::cli::deploy
