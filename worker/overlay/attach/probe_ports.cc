#include "worker/overlay/attach/probe_ports.h"

// As in vxlan/netlink: libc's headers first.
#include <net/if.h>
//
#include <linux/if_link.h>
#include <linux/rtnetlink.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/runtime/log.h"
#include "vxlan/crypt/node_tunnel.h"
#include "vxlan/netlink/apply.h"
#include "vxlan/netlink/child_link.h"
#include "vxlan/netlink/dump.h"
#include "worker/overlay/paths/probe_sockets.h"

namespace shoal::worker {
namespace {

// It has no alias, so the planner of any version leaves it alone. It is deleted with br0.
constexpr char kProbeLink[] = "probe0";

Result<int> ensure_probe_link(vxlan::NetlinkSocket& socket, int bridge, const Mac& mac) {
  Result<vxlan::Link> found = vxlan::get_link(socket, kProbeLink);
  if (!found) {
    vxlan::Link link{.name = kProbeLink, .kind = vxlan::LinkKind::kMacvlan, .mac = mac};
    link.parent = vxlan::ParentConfig{std::string(vxlan::kBridgeName), MACVLAN_MODE_PRIVATE};
    SHOAL_TRY(vxlan::make_child(socket, link, bridge, nullptr));
    found = SHOAL_TRY(vxlan::get_link(socket, kProbeLink));
  }
  if (!found->up || found->mac != mac) {
    const vxlan::SetLink change{.name = kProbeLink, .index = found->index, .mac = mac, .up = true};
    SHOAL_TRY(vxlan::apply({{vxlan::Place::kOverlay, change}}, {.overlay = &socket}));
  }
  return found->index;
}

std::string uplink_of(const OverlayHandle& overlay, PathTransport transport) {
  if (transport == PathTransport::kTunnel) return std::string(vxlan::kTunnelName);
  if (!overlay.applied) return std::string(vxlan::kVxlanName);
  return vxlan::vxlan_device(overlay.applied->space, transport == PathTransport::kEsp);
}

PathTransport transport_of_uplink(const vxlan::Link& uplink) {
  if (!uplink.vxlan) return PathTransport::kTunnel;
  return uplink.vxlan->port == vxlan::kEspPort ? PathTransport::kEsp : PathTransport::kVxlan;
}

Result<uint64_t> read_sent_packets(vxlan::NetlinkSocket& socket, const std::string& link) {
  vxlan::Message message(RTM_GETLINK, 0, ifinfomsg{});
  message.put_string(IFLA_IFNAME, link);
  rtnl_link_stats64 stats{};
  SHOAL_TRY(socket.get(message, "read the counters of " + link, [&](const nlmsghdr* part) {
    if (part->nlmsg_type != RTM_NEWLINK) return;
    const nlattr* const found = vxlan::Attributes::of<ifinfomsg>(part).find(IFLA_STATS64);
    if (found == nullptr) return;
    std::memcpy(&stats, nla_data(found),
                std::min(sizeof stats, static_cast<size_t>(nla_len(found))));
  }));
  return uint64_t{stats.tx_packets};
}

}  // namespace

void ProbePorts::complete(ProbeTarget& target) const {
  if (target.transport != PathTransport::kVxlan) target.port = vxlan::kTunnelPort;
  const auto known = paths_.known().find(target.address);
  if (known == paths_.known().end()) return;
  // A workload gets an ICMP error for a packet beyond the reported MTU, which is no black hole.
  const auto reported = paths_.reported().find(target.address);
  if (reported == paths_.reported().end()) return;
  target.mtu = std::min(target.mtu, transport_mtu(target.transport, reported->second, local_));
  if (target.fixed_mtu || known->second >= link_mtu_) return;
  target.lowered_underlay_mtu = known->second;
  target.interface_mtu = link_mtu_;
  target.lowered_by_black_hole = known->second < reported->second;
}

Status ProbePorts::open(const Mac& mac, const ProbeTarget& target, OverlayHandle& overlay) const {
  ProbeSockets::Links links;
  if (!overlay.applied) return not_found("the overlay does not exist yet");
  const vxlan::DesiredOverlay& devices = *overlay.applied;
  for (const vxlan::Link& link : devices.space.links) {
    if (!link.port) continue;
    const int index = SHOAL_TRY(vxlan::get_link(overlay.socket, link.name)).index;
    if (link.name == devices.standby) {
      links.standby = index;
      links.standby_transport = transport_of_uplink(link);
    } else {
      links.send = index;
    }
  }
  links.receive = SHOAL_TRY(vxlan::get_link(overlay.socket, std::string(vxlan::kBridgeName))).index;
  SHOAL_TRY(vxlan::put_own_mac(overlay.socket, links.receive, mac));
  if (target.ingress) {
    links.receive = SHOAL_TRY(ensure_probe_link(overlay.socket, links.receive, mac));
  }
  return options_.probe_sockets->open(target.network, overlay.space, links);
}

void ProbePorts::follow(const OverlayModels& models, uint32_t link_mtu, bool paths_changed) {
  if (!options_.probe_sockets) return;
  const Ip& local = models.state().data_path_address;
  if (paths_changed || link_mtu != link_mtu_ || local != local_) probes_.outdate_all();
  link_mtu_ = link_mtu;
  local_ = local;
  probes_.set_wanted(models.wanted().probes);
}

void ProbePorts::ensure(const NodeId& self, std::map<NetworkId, OverlayHandle>& overlays,
                        const std::function<bool(const NetworkId&)>& changed) {
  if (!options_.probe_sockets) return;
  options_.probe_sockets->sample_traffic(
      [&](const NetworkId& network, PathTransport transport) -> Result<uint64_t> {
        const auto overlay = overlays.find(network);
        if (overlay == overlays.end()) return not_found("the overlay does not exist yet");
        return read_sent_packets(overlay->second.socket, uplink_of(overlay->second, transport));
      });
  const Mac mac = probe_mac(self);
  std::set<NetworkId> used;
  for (const auto& [network, carrier] : probes_.carriers()) {
    const ProbeTarget& target = carrier.sample;
    const auto overlay = overlays.find(target.network);
    if (overlay == overlays.end() || !overlay->second.applied) continue;
    used.insert(target.network);
    const auto [port, added] = ports_.try_emplace(target.network, true);
    if (!added && !changed(target.network)) continue;
    const Status opened = open(mac, target, overlay->second);
    if (!opened && port->second) {
      log::warn("paths", "cannot check paths on a network network={} error={}", target.network_name,
                opened.error().message);
    }
    port->second = opened.ok();
  }
  std::erase_if(ports_, [&](const auto& port) {
    if (used.contains(port.first)) return false;
    options_.probe_sockets->close(port.first);
    if (const auto overlay = overlays.find(port.first); overlay != overlays.end()) {
      vxlan::NetlinkSocket& socket = overlay->second.socket;
      const auto bridge = vxlan::get_link(socket, std::string(vxlan::kBridgeName));
      // An entry that stays is harmless.
      if (bridge) (void)vxlan::delete_own_mac(socket, bridge->index, mac);
      (void)vxlan::apply({{vxlan::Place::kOverlay, vxlan::DeleteLink{kProbeLink}}},
                         {.overlay = &socket});
    }
    return true;
  });
  std::erase_if(used, [this](const NetworkId& network) { return !ports_.at(network); });
  if (!probes_.update(used, [this](ProbeTarget& target) { complete(target); })) return;
  if (options_.on_probe_targets) options_.on_probe_targets(probes_.ready());
}

void ProbePorts::release(const NetworkId& network) {
  if (ports_.erase(network) != 0) options_.probe_sockets->close(network);
}

}  // namespace shoal::worker
