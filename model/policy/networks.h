// Decides which networks can enforce a policy.
//
// An overlay enforces every direction. A local bridge enforces `out` and `published`. Both need the
// spoof check. The traffic of all other networks passes no place that Shoal filters.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "model/settings/service_labels.h"

namespace shoal::policy {

// Returns the key of the policy's first label. The policy must not be empty.
std::string first_label(const manager::PolicyText& policy);

// Each returns why the policy cannot be enforced. An empty policy has no problem.
std::optional<manager::LabelProblem> network_problem(const manager::PolicyText& policy,
                                                     const manager::NetworkSpec& network);
// `mode` is "host", "none" or "container:NAME", or empty for a workload with its own networks.
std::optional<manager::LabelProblem> network_mode_problem(const manager::PolicyText& policy,
                                                          std::string_view mode);

// Returns kInvalidArgument for a problem.
Status refuse(const std::optional<manager::LabelProblem>& problem);

}  // namespace shoal::policy
