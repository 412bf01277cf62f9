// Generic resources: units of a kind that only the operator knows of, such as GPUs. A node offers
// them as a number or by name, and a service asks for a number. The rules are swarmkit's. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "model/objects.h"

namespace shoal::manager {

// Parses "KIND=NUMBER" or "KIND=NAME".
Result<GenericResource> parse_generic_resource(std::string_view text);
// The inverse.
std::string resource_text(const GenericResource& resource);

// A node offers each kind either as one number, or as different names.
Status check_offered(const GenericResources& offered);
// A service asks for each kind once, and by number.
Status check_requested(const GenericResources& requested);

// Returns the number of units of `kind`. Each name is one unit.
int64_t units_of(const GenericResources& resources, std::string_view kind);

// Returns the variables for a task with these resources, such as "DOCKER_RESOURCE_GPU=a,b".
std::vector<std::string> resource_variables(const GenericResources& assigned);

}  // namespace shoal::manager
