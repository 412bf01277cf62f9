// Where a node at another site looks for its peers, besides their advertised addresses. Pure.
#pragma once

#include <map>
#include <vector>

#include "worker/overlay/reconcile/sites.h"

namespace shoal::worker {

struct SiteAddresses {
  std::map<NodeId, std::vector<HostPort>> managers;  // their cluster ports, the likeliest first
  std::map<NodeId, HostPort> peers;                  // as in KnownAddresses

  friend bool operator==(const SiteAddresses&, const SiteAddresses&) = default;
};

// Sets the host's other addresses and TCP ports. `own` is this node's site.
void add_site_addresses(const SiteAddresses& known, const Site& own, const manager::Node& node,
                        uint16_t tunnel_port, TunnelHost& host);
// Returns gossip seeds for a node that may reach none of those that the leader names.
std::vector<HostPort> site_seeds(const SiteAddresses& known, const Site& own,
                                 const NodesById& nodes);
// Returns the addresses other than `local` at which nodes behind NAT may look for this manager.
std::vector<Ip> side_addresses_of(const manager::Node& self, const Ip& local);

}  // namespace shoal::worker
