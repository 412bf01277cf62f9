// The host's rules for which images may be used: containers-policy.json(5). skopeo enforces them
// for registries, and this file enforces them for archives.
#pragma once

#include <string>
#include <string_view>

#include "base/types/result.h"

namespace shoal::worker {

// Returns the file that skopeo reads, or an empty string if the host has no policy.
std::string image_policy_path();

// Fails with kPermissionDenied unless `policy` accepts unsigned images from `transport`, such as
// "docker-archive". An archive carries no signatures.
Status check_unsigned_allowed(std::string_view policy, std::string_view transport);
// Applies check_unsigned_allowed() to the host's policy, if it has one.
Status check_host_policy(std::string_view transport);

}  // namespace shoal::worker
