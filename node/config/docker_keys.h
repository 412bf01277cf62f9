// The keys of Docker's daemon.json that have no effect in Shoal. Pure.
//
// Each is accepted with a warning, so that the host's own file can be used as it is, unless it asks
// for a protection.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/config/document.h"

namespace shoal::node {

struct IgnoredKey {
  std::string warning;
  // dockerd would behave differently, so `shoal status` repeats the warning.
  bool has_effect_in_docker = false;
  bool refused = false;  // The key asks for a protection, and `warning` is the error.
};

// Returns nothing if dockerd, in versions 20.10 to 29, does not know `key` either.
std::optional<IgnoredKey> docker_key(std::string_view key, const Value& value);
// Returns all keys that docker_key() knows.
std::vector<std::string_view> ignored_docker_keys();

}  // namespace shoal::node
