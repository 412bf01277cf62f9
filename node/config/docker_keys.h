// Keys of Docker's daemon.json that nothing here is set by. Pure.
//
// One is passed over where what it says is so here anyway, or is not about networks: the host's own
// file can be used as it is. One that would ask for something else is refused.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/config/document.h"

namespace shoal::node {

struct PassedOver {
  bool refused = false;
  std::string why;  // what follows the key in a sentence
};

// Null: no such key (of Docker's documentation of dockerd, version 29).
std::optional<PassedOver> docker_key(std::string_view key, const Value& value);

// Replaces log levels that only Docker has, and takes out the keys of a default bridge that is
// turned off. Returns a note for each.
std::vector<std::string> adapt_docker_values(Table& root);

}  // namespace shoal::node
