// Chooses the IPv4 subnets of an ingress network that is created without --subnet.
//
// Every node has an address there, and so has every task that publishes a port, so a /24 holds a
// global service on only 126 nodes. The network therefore gets the pool's next usual subnet, as in
// Docker, and a large one from the end of the pool. Addresses come from the large subnet only while
// the first is full. Other networks keep the subnets that Docker would give them, and a task cannot
// reach outside hosts in only the one subnet that has its own address.
#pragma once

#include <span>
#include <vector>

#include "manager/store/store.h"

namespace shoal::manager::control {

// Returns the subnets for the command, or none if no pool has room for a large one. The command
// names them, so managers of any version apply it alike. The store must have a cluster.
std::vector<SubnetSpec> choose_ingress_subnets(const Store& store, std::span<const Prefix> avoid);

}  // namespace shoal::manager::control
