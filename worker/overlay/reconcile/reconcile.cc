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

bool has_tunnel(const OverlayNetwork& network) { return network.encrypted && !network.esp; }

// Of its interfaces.
uint32_t mtu_of(const OverlayNetwork& network, uint32_t underlay_mtu, const Ip& local) {
  return transport_mtu(transport_of(network), underlay_mtu, local);
}

// What leads to other hosts.
vxlan::Link way_out(const OverlaySettings& settings) {
  const OverlayNetwork& network = settings.network;
  vxlan::Link link;
  link.port = vxlan::PortConfig{std::string(vxlan::kBridgeName), false, true};
  link.inet6 = vxlan::Inet6Config{};  // on: VXLAN answers ND by it; it has no address
  if (!has_tunnel(network)) {
    const uint16_t port = network.encrypted ? vxlan::kEspPort : settings.port;
    link.name = vxlan::kVxlanName;
    link.kind = vxlan::LinkKind::kVxlan;
    link.vxlan = vxlan::VxlanConfig{network.vni, settings.local, port};
    if (network.encrypted) link.vxlan->source_port = vxlan::kEspSourcePort;
    return link;
  }
  link.name = vxlan::kTunnelName;
  link.kind = vxlan::LinkKind::kTun;
  // No unicast leaves but what is for an endpoint that is known.
  link.port->unicast_flood = false;
  link.port->multicast_flood = replicates(network);
  link.port->broadcast_flood = replicates(network);
  link.port->neigh_suppress = true;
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

// Anybody may claim that a path is narrow, and a router may mean it: no endpoint is lost by that.
uint32_t follow_path(const OverlayNetwork& network, const Ip& local, uint32_t link_mtu,
                     const NarrowestPath& narrowest, std::vector<Error>& problems) {
  if (narrowest.mtu >= link_mtu) return link_mtu;
  const bool v6 = !network.ingress && std::ranges::any_of(network.subnets, is_ipv6_prefix);
  constexpr uint32_t kPadding = 3;  // of ESP: more or less of it at another size
  const uint32_t overhead =
      link_mtu - mtu_of(network, link_mtu, local) + (network.esp ? kPadding : 0);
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

PathTransport transport_of(const OverlayNetwork& network) {
  if (!network.encrypted) return PathTransport::kVxlan;
  return network.esp ? PathTransport::kEsp : PathTransport::kTunnel;
}

OverlaySettings overlay_settings(const WorkerState& state, const OverlayNetwork& network,
                                 uint32_t link_mtu, const NarrowestPath& narrowest,
                                 std::vector<Error>& problems) {
  OverlaySettings settings{network, state.data_path_address, state.data_path_port};
  settings.network.vips.clear();
  settings.vtep = settings.local;
  if (state.site.nat_address && has_tunnel(network)) {
    settings.vtep = state.site.virtual_address.value_or(settings.local);
  }
  uint32_t underlay = network.underlay_mtu != 0 ? network.underlay_mtu : state.underlay_mtu;
  if (underlay == 0) underlay = follow_path(network, settings.local, link_mtu, narrowest, problems);
  settings.mtu = mtu_of(network, underlay, settings.local);
  if (has_tunnel(network)) settings.mtu = std::min(settings.mtu, kMostTunnelMtu);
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
  if (has_tunnel(network)) bridge.mac = vxlan::bridge_mac(network.id);
  bridge.inet6 = vxlan::Inet6Config{};
  vxlan::Link out = way_out(settings);
  out.alias = bridge.alias;
  out.mtu = settings.mtu;
  return {std::move(bridge), std::move(out)};
}

}  // namespace shoal::worker
