#include "worker/overlay/reconcile/reconcile.h"

#include <algorithm>

#include "vxlan/crypt/coalescer.h"
#include "vxlan/crypt/esp.h"
#include "vxlan/crypt/record.h"
#include "vxlan/model/host.h"
#include "worker/overlay/reconcile/replication.h"

namespace shoal::worker {
namespace {

// The largest packet whose record a peer opens.
constexpr uint32_t kMostTunnelMtu = vxlan::Coalescer::kMaxPlaintext - vxlan::kOverhead;

// What leads to other hosts.
vxlan::Link way_out(const OverlaySettings& settings, PathTransport transport) {
  const OverlayNetwork& network = settings.network;
  vxlan::Link link;
  link.name = uplink_name(network, transport);
  link.alias = vxlan::network_alias(network.id);
  link.mtu = settings.mtu;
  link.inet6 = vxlan::Inet6Config{};  // on: VXLAN answers ND by it; it has no address
  const bool sends = transport == transport_of(network);
  const bool tunnel = transport == PathTransport::kTunnel;
  const bool floods_groups = sends && (!tunnel || replicates(network));
  // No unicast enters the tunnel but what is for an endpoint that is known.
  link.port = vxlan::PortConfig{.bridge = std::string(vxlan::kBridgeName),
                                .unicast_flood = sends && !tunnel,
                                .isolated = network.standby.has_value(),
                                .neigh_suppress = tunnel,
                                .multicast_flood = floods_groups,
                                .broadcast_flood = floods_groups};
  link.kind = tunnel ? vxlan::LinkKind::kTun : vxlan::LinkKind::kVxlan;
  if (tunnel) return link;
  const bool esp = transport == PathTransport::kEsp;
  link.vxlan =
      vxlan::VxlanConfig{network.vni, settings.local, esp ? vxlan::kEspPort : settings.port};
  if (esp) link.vxlan->source_port = vxlan::kEspSourcePort;
  return link;
}

std::string why_no_ipv6(bool kernel_ipv6, uint32_t mtu) {
  if (!kernel_ipv6) {
    return "IPv6 is disabled in this host's kernel: use a network without IPv6, or boot without "
           "ipv6.disable=1";
  }
  if (mtu >= kMinMtuV6) return {};
  return "the underlay's MTU leaves " + std::to_string(mtu) +
         " bytes for the network, but IPv6 needs " + std::to_string(kMinMtuV6) +
         ": use a network without IPv6, or raise the underlay's MTU by " +
         std::to_string(kMinMtuV6 - mtu);
}

bool is_ipv6_prefix(const Prefix& prefix) { return prefix.ip.is_v6(); }

bool needs_ipv6(const OverlayNetwork& network) {
  return !network.ingress && std::ranges::any_of(network.subnets, is_ipv6_prefix);
}

// Anybody may claim that a path is narrow, and a router may mean it: no endpoint is lost by that.
uint32_t follow_path(const OverlayNetwork& network, PathTransport transport, const Ip& local,
                     uint32_t link_mtu, const NarrowestPath& narrowest,
                     std::vector<Error>& problems) {
  if (narrowest.mtu >= link_mtu) return link_mtu;
  const bool v6 = needs_ipv6(network);
  constexpr uint32_t kPadding = 3;  // of ESP: more or less of it at another size
  const uint32_t overhead = link_mtu - transport_mtu(transport, link_mtu, local) +
                            (transport == PathTransport::kEsp ? kPadding : 0);
  const uint32_t least = std::min(link_mtu, overhead + (v6 ? kMinMtuV6 : kMinMtuV4));
  if (narrowest.mtu >= least) return narrowest.mtu;
  problems.push_back(unavailable("the path MTU to the node at " + narrowest.host.str() + " is " +
                                 std::to_string(narrowest.mtu) + " bytes, but network " +
                                 network.name + " needs " + std::to_string(least) +
                                 ": larger packets may be lost; raise the MTU of the path"));
  return least;
}

}  // namespace

uint32_t overlay_mtu(uint32_t underlay_mtu, const Ip& data_path_address, bool encrypted) {
  const Family family = data_path_address.family();
  const uint32_t plain = family == Family::kV4 ? vxlan::kOverheadV4 : vxlan::kOverheadV6;
  const auto sealed =
      kMostDatagramBytes - static_cast<uint32_t>(vxlan::tunnel_mtu(kMostDatagramBytes, family));
  const uint32_t overhead = encrypted ? sealed : plain;
  return underlay_mtu > overhead ? underlay_mtu - overhead : 0;
}

uint32_t transport_mtu(PathTransport transport, uint32_t underlay_mtu,
                       const Ip& data_path_address) {
  return transport == PathTransport::kEsp
             ? vxlan::esp_mtu(underlay_mtu, data_path_address.family())
             : overlay_mtu(underlay_mtu, data_path_address, transport == PathTransport::kTunnel);
}

PathTransport path_transport(manager::OverlayTransport transport) {
  if (transport == manager::OverlayTransport::kVxlan) return PathTransport::kVxlan;
  return transport == manager::OverlayTransport::kEsp ? PathTransport::kEsp
                                                      : PathTransport::kTunnel;
}

PathTransport transport_of(const OverlayNetwork& network) {
  if (!network.encrypted) return PathTransport::kVxlan;
  return network.esp ? PathTransport::kEsp : PathTransport::kTunnel;
}

std::string uplink_name(const OverlayNetwork& network, PathTransport transport) {
  if (transport == PathTransport::kTunnel) return std::string(vxlan::kTunnelName);
  // That is the new transport in both stages.
  const bool second = network.standby && !accepts(network, PathTransport::kTunnel) &&
                      transport == probed_transport(network);
  return std::string(second ? vxlan::kSecondVxlanName : vxlan::kVxlanName);
}

bool uses_virtual_vtep(const OverlayNetwork& network) {
  return transport_of(network) == PathTransport::kTunnel && (network.checking || !network.standby);
}

OverlaySettings overlay_settings(const WorkerState& state, const OverlayNetwork& network,
                                 uint32_t link_mtu, const NarrowestPath& narrowest,
                                 std::vector<Error>& problems) {
  OverlaySettings settings{network, state.data_path_address, state.data_path_port};
  settings.network.vips.clear();
  settings.vtep = settings.local;
  if (state.site.nat_address && uses_virtual_vtep(network)) {
    settings.vtep = state.site.virtual_address.value_or(settings.local);
  }
  const auto mtu_by = [&](PathTransport transport, std::vector<Error>& found) {
    uint32_t underlay = network.underlay_mtu != 0 ? network.underlay_mtu : state.underlay_mtu;
    if (underlay == 0) {
      underlay = follow_path(network, transport, settings.local, link_mtu, narrowest, found);
    }
    const uint32_t mtu = transport_mtu(transport, underlay, settings.local);
    return transport == PathTransport::kTunnel ? std::min(mtu, kMostTunnelMtu) : mtu;
  };
  settings.mtu = mtu_by(transport_of(network), problems);
  if (network.standby) {
    std::vector<Error> ignored;
    const uint32_t mtu = std::min(settings.mtu, mtu_by(*network.standby, ignored));
    const bool v6 = needs_ipv6(network) && state.kernel_ipv6 && settings.mtu >= kMinMtuV6;
    const uint32_t needed = v6 ? kMinMtuV6 : kMinMtuV4;
    if (network.checking && mtu < needed) {
      // Running endpoints would lose their addresses.
      settings.network.standby.reset();
      settings.obstacle = "the underlay's MTU would leave " + std::to_string(mtu) +
                          " bytes for the network, but " + (v6 ? "IPv6" : "IPv4") + " needs " +
                          std::to_string(needed) + ": raise the underlay's MTU";
    } else {
      settings.mtu = mtu;
    }
  }
  settings.no_ipv6 = why_no_ipv6(state.kernel_ipv6, settings.mtu);
  return settings;
}

std::vector<vxlan::Link> overlay_devices(const OverlaySettings& settings) {
  const OverlayNetwork& network = settings.network;
  vxlan::Link bridge;
  bridge.name = vxlan::kBridgeName;
  bridge.kind = vxlan::LinkKind::kBridge;
  bridge.alias = vxlan::network_alias(network.id);
  bridge.mtu = settings.mtu;
  bridge.bridge = vxlan::BridgeConfig{};
  // One that changes with the bridge's ports takes the bridge's neighbours along.
  if (accepts(network, PathTransport::kTunnel)) bridge.mac = vxlan::bridge_mac(network.id);
  bridge.inet6 = vxlan::Inet6Config{};
  std::vector<vxlan::Link> links = {std::move(bridge), way_out(settings, transport_of(network))};
  if (network.standby) links.push_back(way_out(settings, *network.standby));
  return links;
}

}  // namespace shoal::worker
