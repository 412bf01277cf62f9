// The options of a new local network that do not belong to one driver. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "model/objects.h"

namespace shoal::worker {

inline constexpr std::string_view kEnableIpv4Option = "com.docker.network.enable_ipv4";
inline constexpr std::string_view kEnableIpv6Option = "com.docker.network.enable_ipv6";

// Applies the two options above to the spec. A flag that was given overrides its option.
Status read_family_options(manager::NetworkSpec& spec);

// Returns the warnings for the client that creates the network, such as for ignored options.
std::vector<std::string> creation_warnings(const manager::NetworkSpec& spec);

}  // namespace shoal::worker
