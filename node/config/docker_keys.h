// The keys of Docker's daemon.json that have no effect in Shoal. Pure.
//
// Each is accepted with a warning, so that the host's own file can be used as it is.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "node/config/document.h"

namespace shoal::node {

struct IgnoredKey {
  std::string warning;
  // The administrator may rely on the key for security, so `shoal status` repeats the warning.
  bool affects_security = false;
};

// Returns nothing if dockerd, in versions 20.10 to 29, does not know `key` either.
std::optional<IgnoredKey> docker_key(std::string_view key, const Value& value);

}  // namespace shoal::node
