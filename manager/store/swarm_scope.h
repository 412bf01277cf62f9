// Tells whether a service uses a swarm-scoped bridge, macvlan or ipvlan network. Pure.
#pragma once

#include <algorithm>

#include "manager/store/store.h"

namespace shoal::manager {

inline bool uses_swarm_scope(const Store& store, const Service& service) {
  return std::ranges::any_of(service.spec.task.networks, [&store](const NetworkUse& use) {
    const Network* const network = store.network(use.network);
    return network != nullptr && network->spec.swarm_scope;
  });
}

}  // namespace shoal::manager
