// Decides which addresses the spoof check protects on an overlay, and which rules apply
// (vxlan/filter/guard_table.h). Pure.
#pragma once

#include <vector>

#include "vxlan/filter/guard_table.h"
#include "worker/types/state.h"
#include "worker/types/tracked_set.h"

namespace shoal::worker {

vxlan::GuardMember guard_member(const LocalEndpoint& endpoint);
// Returns the endpoint and the probe MAC of its node.
std::vector<vxlan::GuardMember> guard_members(const RemoteEndpoint& remote);
// Replaces the peers of one policy in `members` by those of another. Either may be null. A policy
// can outlive a peer's gossip record, and no local endpoint may take the peer's addresses
// meanwhile.
void guard_listed_peers(const vxlan::EndpointPolicy* before, const vxlan::EndpointPolicy* after,
                        TrackedSet<vxlan::GuardMember>& members);

vxlan::GuardRules guard_rules(const manager::LanOptions& lan, const vxlan::DesiredOverlay& overlay);

}  // namespace shoal::worker
