// The host may reach its name servers and the cluster's other nodes through its default route, so
// its routes do not reveal them. A bridge whose subnet covered such an address would hide it.
#pragma once

#include <string>
#include <vector>

#include "worker/host/local/book.h"
#include "worker/host/local/ports.h"
#include "worker/host/local/workload_policies.h"

namespace shoal::worker {

// Returns the servers of `resolv_conf`, those behind systemd-resolved's stub, and the `configured`
// ones. Loopback and link-local addresses are left out.
std::vector<Ip> read_name_servers(const std::string& resolv_conf,
                                  const std::vector<ZonedIp>& configured);

// Returns whether the address belongs to a bridge of this host, or to an endpoint on one.
bool is_on_own_bridge(const Book& book, const Ip& address);

// Returns the name servers that do not run on a bridge of this host, as host routes.
std::vector<Prefix> outside_name_servers(const LocalPorts& ports, const Book& book);

// Returns the addresses that no automatic subnet may cover, as host routes.
std::vector<Prefix> needed_addresses(const LocalPorts& ports, const Book& book,
                                     const WorkloadPolicies& policies);

}  // namespace shoal::worker
