// Chooses the IPv4 subnet of an ingress network that is created without --subnet.
//
// Every node has an address there, and so has every task that publishes a port, so a /24 holds a
// global service on only 126 nodes. A task cannot reach outside hosts in that subnet, and many LANs
// are at the start of 10.0.0.0/8. The large subnet therefore comes from the end of a pool.
#pragma once

#include <span>
#include <vector>

#include "manager/store/store.h"

namespace shoal::manager::control {

// Returns the subnet for the command, or none if no pool has room for a large one. The command
// names it, so managers of any version apply it alike. The store must have a cluster.
std::vector<SubnetSpec> choose_ingress_subnets(const Store& store, std::span<const Prefix> avoid);

}  // namespace shoal::manager::control
