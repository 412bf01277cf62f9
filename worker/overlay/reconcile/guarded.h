// Decides which addresses the spoof check protects on an overlay, and which rules apply
// (vxlan/filter/guard_table.h). Pure.
#pragma once

#include <vector>

#include "vxlan/filter/guard_table.h"
#include "worker/overlay/reconcile/state.h"

namespace shoal::worker {

vxlan::GuardMember guard_member(const LocalEndpoint& endpoint);
// Returns the endpoint and the probe MAC of its node.
std::vector<vxlan::GuardMember> guard_members(const RemoteEndpoint& remote);
// Returns the VIPs of the network's services, and this node's probe MAC.
std::vector<vxlan::GuardMember> guard_members(const std::vector<Ip>& vips, const NodeId& self);

vxlan::GuardRules guard_rules(const manager::LanOptions& lan, const vxlan::DesiredOverlay& overlay);

}  // namespace shoal::worker
