// Decides which addresses the spoof check protects on an overlay, and which rules apply
// (vxlan/filter/guard_table.h). Pure.
#pragma once

#include <set>
#include <vector>

#include "vxlan/filter/guard_table.h"
#include "worker/overlay/reconcile/state.h"

namespace shoal::worker {

vxlan::GuardMember guard_member(const LocalEndpoint& endpoint);
// Returns the endpoint and the probe MAC of its node.
std::vector<vxlan::GuardMember> guard_members(const RemoteEndpoint& remote);
// Returns the peers that these policies list. A policy can outlive a peer's gossip record, and no
// local endpoint may take the peer's addresses meanwhile.
std::set<vxlan::GuardMember> guard_members(const std::set<const vxlan::EndpointPolicy*>& policies);

vxlan::GuardRules guard_rules(const manager::LanOptions& lan, const vxlan::DesiredOverlay& overlay);

}  // namespace shoal::worker
