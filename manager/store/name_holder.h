// Finds the endpoint that holds a name in a network, ignoring case as DNS does.
#pragma once

#include <string>
#include <string_view>

#include "model/objects.h"
#include "model/rules/rules.h"

namespace shoal::manager {

// `state` is a Store::NetworkState. Returns null if no endpoint that `counts` has the name.
template <typename State, typename Predicate>
const Endpoint* name_holder(const State& state, std::string_view name, Predicate counts) {
  const std::string lower = folded(name);
  const auto holder_in = [&](const auto& index) -> const Endpoint* {
    for (auto it = index.lower_bound(lower); it != index.end() && it->first == lower; ++it) {
      if (counts(*it->second)) return it->second;
    }
    return nullptr;
  };
  const Endpoint* const holder = holder_in(state.endpoints);
  return holder != nullptr ? holder : holder_in(state.by_folded_name);
}

}  // namespace shoal::manager
