// Turns the names in `shoal.allow.in` into the peers that the data plane matches. Pure.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "model/policy/match.h"
#include "vxlan/model/endpoint_policy.h"
#include "worker/policy/identity_index.h"

namespace shoal::worker {

// `owner` is the service that has the rules, or empty. Rules that match no peer are left out.
std::vector<vxlan::InboundRule> resolve_peer_rules(std::span<const policy::PeerRule> rules,
                                                   const ServiceId& owner,
                                                   const policy::ServiceIndex& services,
                                                   const IdentityIndex& identities);

// Lets the routing mesh reach the targets of `ports`, and no other port. Every process in a node's
// own namespace can send through that node's ingress endpoint.
std::optional<vxlan::InboundRule> routing_mesh_rule(std::span<const manager::ServicePort> ports,
                                                    const IdentityIndex& identities);

}  // namespace shoal::worker
