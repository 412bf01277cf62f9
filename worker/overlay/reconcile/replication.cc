#include "worker/overlay/reconcile/replication.h"

#include <algorithm>
#include <array>

#include "vxlan/model/groups.h"

namespace shoal::worker {
namespace {

bool is_solicited_node(const Ip& group) {
  constexpr std::array<uint8_t, 13> kPrefix = {0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff};
  return std::ranges::equal(group.bytes().first(kPrefix.size()), kPrefix);
}

// Two nodes share a VTEP while a host that has joined again still has its old node.
std::set<Ip> vteps_of(const std::set<NodeId>& chosen, const std::map<NodeId, Ip>& nodes) {
  std::set<Ip> vteps;
  for (const NodeId& node : chosen) vteps.insert(nodes.at(node));
  return vteps;
}

}  // namespace

std::optional<Mac> reported_mac(const Ip& group) {
  if (!group.is_multicast() || group == vxlan::all_hosts(group.family())) return std::nullopt;
  const auto b = group.bytes();
  if (group.is_v6()) {
    constexpr int kLinkScope = 2;
    if ((b[1] & 0x0f) < kLinkScope || is_solicited_node(group)) return std::nullopt;
  } else if (b[0] == 224 && b[1] == 0 && b[2] == 0) {
    return Mac({0x01, 0x00, 0x5e, 0x80, 0x00, b[3]});
  }
  return vxlan::group_mac(group);
}

std::set<Mac> flooded_groups(const OverlayNetwork& network,
                             const std::vector<const RemoteGroups*>& reports) {
  if (!replicates(network)) return {};
  std::set<Mac> flooded = {vxlan::broadcast_mac()};
  for (const Prefix& subnet : network.subnets) {
    flooded.insert(vxlan::group_mac(vxlan::all_hosts(subnet.ip.family())));
  }
  for (const RemoteGroups* report : reports) {
    for (const Mac& mac : report->groups.macs) {
      if (!is_flooded_report(mac)) continue;
      flooded.insert(vxlan::group_mac(Ip::v4({224, 0, 0, mac.bytes()[5]})));
    }
  }
  return flooded;
}

Replication plan_replication(const OverlayNetwork& network, const std::map<NodeId, Ip>& nodes,
                             const std::vector<const RemoteGroups*>& reports) {
  Replication out;
  if (!replicates(network) || nodes.empty()) return out;
  for (const RemoteGroups* report : reports) {
    if (!nodes.contains(report->node)) continue;
    if (report->groups.all) out.unlisted.insert(report->node);
    for (const Mac& mac : report->groups.macs) {
      if (!is_flooded_report(mac) && vxlan::is_group(mac)) out.groups[mac].insert(report->node);
    }
  }
  for (auto& [mac, listeners] : out.groups) {
    listeners.insert(out.unlisted.begin(), out.unlisted.end());
  }
  for (const Mac& mac : flooded_groups(network, reports)) {
    for (const auto& [node, vtep] : nodes) out.groups[mac].insert(node);
  }
  return out;
}

void add_vxlan_replication(const Replication& replication, const std::map<NodeId, Ip>& nodes,
                           const std::string& device, vxlan::NamespaceState& space) {
  if (!replication.unlisted.empty()) {
    for (vxlan::Link& link : space.links) {
      if (link.name == device && link.port) link.port->unicast_flood = false;
    }
    for (const Ip& vtep : vteps_of(replication.unlisted, nodes)) {
      space.fdb.push_back({device, Mac(), vtep});
    }
  }
  for (const auto& [mac, listeners] : replication.groups) {
    for (const Ip& vtep : vteps_of(listeners, nodes)) space.fdb.push_back({device, mac, vtep});
  }
}

Ip link_local_of(const Mac& mac) {
  const auto& b = mac.bytes();
  const auto first = static_cast<uint8_t>(b[0] ^ 2);
  return Ip::v6({0xfe, 0x80, 0, 0, 0, 0, 0, 0, first, b[1], b[2], 0xff, 0xfe, b[3], b[4], b[5]});
}

}  // namespace shoal::worker
