#include "diagnose/observe/trace/path_walk.h"

#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <netinet/ip_icmp.h>
#include <netinet/tcp.h>

#include <algorithm>

#include "diagnose/verdict/trace/path_hops.h"
#include "vxlan/crypt/node_tunnel.h"
#include "vxlan/filter/elements.h"
#include "vxlan/filter/guard_table.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/xfrm.h"
#include "vxlan/plan/plan_handover.h"

namespace shoal::diagnose {
namespace {

using vxlan::SamplePacket;
using FirewallPath = vxlan::FirewallQuery::Path;

bool append_hop(HopList& out, diagnose::Hop hop) {
  const bool passed = hop.result() != diagnose::Hop::FAILED;
  *out.Add() = std::move(hop);
  return passed;
}

bool is_isolated_by_rule(const vxlan::NamespaceFd& host, const std::string& port) {
  Result<vxlan::NetfilterSocket> socket = vxlan::NetfilterSocket::open(host);
  if (!socket) return false;
  const auto ports =
      socket->list(vxlan::kGuardTable.name, vxlan::kIsolatedPorts, vxlan::kGuardTable.family);
  return ports && std::ranges::count(*ports, vxlan::isolated_element(port)) > 0;
}

Ip destination_of(const SamplePacket& packet) { return packet.destination.value_or(Ip()); }

std::string traffic_text(const SamplePacket& packet) {
  const bool is_reply = packet.state == SamplePacket::State::kEstablished;
  const std::optional<Ip>& server = is_reply ? packet.source : packet.destination;
  const std::optional<uint16_t> port = is_reply ? packet.source_port : packet.port;
  std::string out = is_reply ? "replies from " : port ? "packets to " : "ping to ";
  out += server.value_or(Ip()).str();
  return port ? out + " port " + port_text(*port, packet.protocol == IPPROTO_UDP) : out;
}

diagnose::Hop trace_esp(const TraceSubject& subject, const vxlan::NamespaceFd& host,
                        const Ip& vtep) {
  Result<vxlan::EspSocket> socket = vxlan::EspSocket::open(host);
  const Result<vxlan::EspSeen> seen = socket ? socket->list() : socket.error();
  if (!seen) return diagnose::skipped_hop("encryption", seen.error().message);
  bool sends = false;
  bool receives = false;
  for (const auto& [id, state] : seen->states) {
    sends = sends || id.destination == vtep;
    receives = receives || state.source == vtep;
  }
  const bool has_policy = seen->policies.contains({vtep.family(), vxlan::EspDirection::kOut});
  return judge_esp(subject, vtep, {has_policy, sends, receives});
}

// Returns the packet that carries an overlay's frame, without addresses.
SamplePacket underlay_packet(const TracedEndpoint& endpoint, const OverlayHops& overlay) {
  // Either node may have begun a tunnel's flow, so only a rule that also drops an established flow
  // is certain to block it. VXLAN is exempt from connection tracking.
  SamplePacket packet{.protocol = IPPROTO_UDP, .state = SamplePacket::State::kEstablished};
  if (endpoint.encryption == "esp") {
    packet.protocol = IPPROTO_ESP;
  } else if (overlay.vxlan) {
    packet.port = overlay.vxlan->port;
    packet.state = SamplePacket::State::kUntracked;
  } else {
    packet.port = vxlan::kTunnelPort;
  }
  return packet;
}

}  // namespace

Result<NamespaceView> NamespaceView::open(vxlan::NamespaceFd space, bool is_overlay) {
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(space));
  vxlan::NamespaceState state;
  if (is_overlay) {
    state = SHOAL_TRY(vxlan::dump_overlay(socket));
  } else {
    state.links = SHOAL_TRY(vxlan::dump_links(socket));
  }
  return NamespaceView{std::move(space), std::move(socket), std::move(state)};
}

SamplePacket first_packet(const std::optional<Ip>& source, const HostPort& destination, bool udp) {
  SamplePacket packet{
      .family = destination.ip.family(), .source = source, .destination = destination.ip};
  const bool v4 = destination.ip.is_v4();
  if (destination.port == 0) {
    packet.protocol = v4 ? uint8_t{IPPROTO_ICMP} : uint8_t{IPPROTO_ICMPV6};
    packet.icmp_type = v4 ? ICMP_ECHO : ICMP6_ECHO_REQUEST;
    return packet;
  }
  packet.port = destination.port;
  packet.protocol = udp ? IPPROTO_UDP : IPPROTO_TCP;
  if (!udp) packet.tcp_flags = TH_SYN;
  return packet;
}

SamplePacket reply_packet(SamplePacket packet) {
  std::swap(packet.in, packet.out);
  std::swap(packet.source, packet.destination);
  std::swap(packet.port, packet.source_port);
  packet.state = SamplePacket::State::kEstablished;
  if (packet.tcp_flags) packet.tcp_flags = TH_SYN | TH_ACK;
  if (packet.icmp_type) {
    packet.icmp_type = packet.family == Family::kV4 ? ICMP_ECHOREPLY : ICMP6_ECHO_REPLY;
  }
  return packet;
}

const TracedEndpoint* PathWalk::endpoint_of(const vxlan::Link& link) const {
  for (const TracedEndpoint& endpoint : subject_.endpoints) {
    if (vxlan::is_interface_of(link, endpoint.id)) return &endpoint;
  }
  return nullptr;
}

bool PathWalk::is_published(const SamplePacket& packet) const {
  return packet.port && std::ranges::count(subject_.published_ports, *packet.port) != 0;
}

Result<NamespaceView*> PathWalk::overlay_of(const TracedEndpoint& endpoint) {
  if (const auto known = overlays_.find(endpoint.network); known != overlays_.end()) {
    return &known->second;
  }
  vxlan::NamespaceFd space = SHOAL_TRY(vxlan::NamespaceFd::open(
      subject_.run_dir + "/netns/" + vxlan::namespace_name(endpoint.network)));
  NamespaceView view = SHOAL_TRY(NamespaceView::open(std::move(space), true));
  return &overlays_.emplace(endpoint.network, std::move(view)).first->second;
}

std::optional<RouteAnswer> PathWalk::route(const RouteQuery& query, agent::DestinationTrace& out) {
  const Result<RouteAnswer> route = look_up_route(inside_.socket, query);
  const vxlan::Link* link = route ? inside_.state.find_index(route->link) : nullptr;
  if (link == nullptr) {
    *out.add_hops() = route ? diagnose::skipped_hop("route", "the interfaces have just changed")
                            : no_route(subject_, inside_.state, query.destination, route.error());
    return std::nullopt;
  }
  const TracedEndpoint* endpoint = endpoint_of(*link);
  out.set_interface(link->name);
  out.set_mtu(route->mtu != 0 ? std::min(route->mtu, link->mtu) : link->mtu);
  if (route->source) out.set_source_address(route->source->str());
  if (route->gateway) out.set_gateway(route->gateway->str());
  if (endpoint != nullptr) out.set_network_id(endpoint->network.str());
  std::string detail = query.destination.str() + (route->local ? " is local" : " is");
  if (!route->local) {
    detail +=
        (route->gateway ? " behind " + out.gateway() : "") + " on " + link->name +
        (endpoint != nullptr ? " (network " + quote_input(endpoint->network_name) + ")" : "") +
        ", MTU " + std::to_string(out.mtu());
  }
  // The packet would leave by the default route, and never reach the subnet's endpoints.
  for (const TracedEndpoint& own : subject_.endpoints) {
    const bool on_subnet = subject_.owner_of(own.network, query.destination) != nullptr;
    if (!on_subnet || route->local || !route->gateway || endpoint == nullptr) continue;
    if (endpoint->network == own.network) continue;
    *out.add_hops() = no_route(subject_, inside_.state, query.destination, not_found(detail));
    return std::nullopt;
  }
  *out.add_hops() = diagnose::passed_hop("route", detail);
  return *route;
}

bool PathWalk::bridge_port(const TracedEndpoint& endpoint, HopList& out) {
  if (endpoint.driver == "bridge") {
    return append_hop(out, judge_bridge_port(subject_, endpoint, host_.state));
  }
  if (endpoint.driver != "overlay") return true;
  const Result<NamespaceView*> overlay = overlay_of(endpoint);
  if (overlay) return append_hop(out, judge_bridge_port(subject_, endpoint, (*overlay)->state));
  append_hop(out, diagnose::skipped_hop("bridge", overlay.error().message));
  return false;
}

uint32_t PathWalk::port_mtu(const TracedEndpoint& endpoint) const {
  const auto overlay = overlays_.find(endpoint.network);
  const NamespaceView& view = overlay != overlays_.end() ? overlay->second : host_;
  const vxlan::Link* port = view.state.find(vxlan::port_name(endpoint.id));
  return port != nullptr ? port->mtu : 0;
}

void PathWalk::add_checks(const NamespaceView& view, vxlan::FirewallQuery query,
                          Checks& checks) const {
  FirewallCheck check{.space = &view.space, .firewall = "the firewall of " + subject_.hostname};
  if (&view == &inside_ && !subject_.command_prefix.empty()) {
    check.firewall = "the firewall inside " + subject_.quoted();
    query.command_prefix = subject_.command_prefix;
  }
  for (const auto& [network, overlay] : overlays_) {
    if (&overlay != &view) continue;
    check.firewall = "a firewall in the overlay's namespace on " + subject_.hostname;
    query.command_prefix =
        "nsenter --net=" + subject_.run_dir + "/netns/" + vxlan::namespace_name(network) + " ";
  }
  for (int direction = 0; direction < 2; ++direction) {
    check.query = query;
    check.traffic = traffic_text(query.packet);
    checks.push_back(check);
    // The reply's hooks are the opposite ones. A reply has no reply.
    if (query.packet.state != SamplePacket::State::kNew) return;
    query.packet = reply_packet(query.packet);
    if (query.path == FirewallPath::kInput) {
      query.path = FirewallPath::kOutput;
    } else if (query.path == FirewallPath::kOutput) {
      query.path = FirewallPath::kInput;
    }
  }
}

void PathWalk::add_firewall_hop(const char* name, Checks checks, HopList& out) {
  if (checks.empty()) return;
  diagnose::Hop* hop = out.Add();
  hop->set_name(name);
  firewalls_.add(hop, std::move(checks));
}

void PathWalk::own_firewall(FirewallPath path, const SamplePacket& packet, HopList& out) {
  Checks checks;
  add_checks(inside_, {path, packet}, checks);
  if (path == FirewallPath::kOutput && packet.out == vxlan::kLoopbackName) {
    SamplePacket arriving = packet;
    std::swap(arriving.in, arriving.out);
    add_checks(inside_, {FirewallPath::kInput, arriving}, checks);
  }
  add_firewall_hop(subject_.command_prefix.empty() ? "host firewall" : "workload firewall",
                   std::move(checks), out);
}

void PathWalk::add_bridged_checks(const NamespaceView& view, const std::string& from,
                                  const std::string& to, SamplePacket packet,
                                  Checks& checks) const {
  packet.in = from;
  packet.out = to;
  add_checks(view, {FirewallPath::kBridged, packet}, checks);
  const vxlan::Link* port = view.state.find(from);
  bool filtered = false;
  const Status entered = vxlan::run_in_namespace(view.space, [&] {
    filtered = is_sysctl_set(packet.family == Family::kV4 ? "bridge/bridge-nf-call-iptables"
                                                          : "bridge/bridge-nf-call-ip6tables")
                   .value_or(false);
    return ok_status();
  });
  if (!entered || !filtered || port == nullptr || !port->port) return;
  // With br_netfilter, a bridged frame also passes the forward hook of its IP family.
  packet.in = packet.out = port->port->bridge;
  add_checks(
      view,
      {.path = FirewallPath::kForward, .packet = packet, .link = &view == &host_ ? packet.in : ""},
      checks);
}

// The kernel corrects a learned entry within seconds, but never a permanent one.
bool PathWalk::own_neighbor_entry(const RouteAnswer& route, const Ip& address, const Mac& mac,
                                  HopList& out) {
  const std::optional<CachedNeighbor> cached =
      look_up_neighbor(inside_.socket, route.link, address);
  const vxlan::Link* link = inside_.state.find_index(route.link);
  if (!cached || !cached->mac || *cached->mac == mac || link == nullptr) return true;
  return append_hop(
      out, wrong_neighbor(subject_, link->name, address, mac, *cached->mac, cached->permanent));
}

void PathWalk::beyond_interface(const RouteAnswer& route, const SamplePacket& packet,
                                agent::DestinationTrace& out) {
  const vxlan::Link* link = inside_.state.find_index(route.link);
  const TracedEndpoint* endpoint = link != nullptr && !route.local ? endpoint_of(*link) : nullptr;
  if (endpoint == nullptr) return;
  if (endpoint->driver == "overlay") through_overlay(*endpoint, route, packet, out);
  if (endpoint->driver == "bridge") through_host(*endpoint, route, packet, *out.mutable_hops());
}

void PathWalk::through_overlay(const TracedEndpoint& endpoint, const RouteAnswer& route,
                               const SamplePacket& packet, agent::DestinationTrace& out) {
  const Result<NamespaceView*> view = overlay_of(endpoint);
  if (!view) return;
  const Ip next_hop = route.gateway.value_or(destination_of(packet));
  const OverlayHops overlay = follow_overlay(subject_, endpoint, (*view)->state, next_hop);
  if (overlay.mac) {
    out.set_mac(overlay.mac->str());
    if (!own_neighbor_entry(route, next_hop, *overlay.mac, *out.mutable_hops())) return;
  }
  for (const diagnose::Hop& hop : overlay.hops) {
    if (!append_hop(*out.mutable_hops(), hop)) return;
  }
  Checks checks;
  if (overlay.vtep) through_underlay(endpoint, overlay, *overlay.vtep, checks, out);
  add_bridged_checks(**view, vxlan::port_name(endpoint.id), overlay.port, packet, checks);
  add_firewall_hop("host firewall", std::move(checks), *out.mutable_hops());
}

void PathWalk::through_underlay(const TracedEndpoint& endpoint, const OverlayHops& overlay,
                                const Ip& vtep, Checks& checks, agent::DestinationTrace& out) {
  const std::string peer = subject_.node_at(vtep);
  SamplePacket packet = underlay_packet(endpoint, overlay);
  const std::string port = packet.port ? port_text(*packet.port, true) : "ESP";
  out.set_vtep(vtep.str());
  out.set_underlay_port(packet.port.value_or(0));
  if (endpoint.encryption == "esp") *out.add_hops() = trace_esp(subject_, host_.space, vtep);
  if (endpoint.encryption == "tunnel") {
    *out.add_hops() = diagnose::passed_hop(
        "encryption", "shoald holds tunnel0, and encrypts its frames for " + peer + " on " + port);
  }
  RouteQuery query{vtep};
  if (overlay.vxlan && overlay.vxlan->local.family() == vtep.family()) {
    query.source = overlay.vxlan->local;
  }
  const Result<RouteAnswer> route = look_up_route(host_.socket, query);
  if (!route) {
    *out.add_hops() = no_underlay_route(subject_, vtep, route.error());
    return;
  }
  const vxlan::Link* uplink = host_.state.find_index(route->link);
  if (uplink == nullptr) return;
  packet.family = vtep.family();
  packet.out = uplink->name;
  packet.source = route->source;
  packet.destination = vtep;
  const std::string firewall = "the firewall of " + subject_.hostname;
  checks.push_back(
      {&host_.space, {FirewallPath::kOutput, packet}, firewall, port + " to " + peer, port, peer});
  std::swap(packet.in, packet.out);
  std::swap(packet.source, packet.destination);
  checks.push_back(
      {&host_.space, {FirewallPath::kInput, packet}, firewall, port + " from " + peer, port, peer});
}

void PathWalk::across_bridge(const TracedEndpoint& endpoint, const AddressOwner& owner,
                             const SamplePacket& packet, HopList& out) {
  const std::string from = vxlan::port_name(endpoint.id);
  const std::string to = vxlan::port_name(owner.id);
  const auto isolated = [&](const std::string& name) {
    const vxlan::Link* link = host_.state.find(name);
    if (link == nullptr || !link->port) return false;
    return link->port->isolated || (link->port->hairpin && is_isolated_by_rule(host_.space, name));
  };
  if (isolated(from) && isolated(to)) {
    *out.Add() = isolated_ports(subject_, endpoint, from, to);
    return;
  }
  Checks checks;
  add_bridged_checks(host_, from, to, packet, checks);
  add_firewall_hop("host firewall", std::move(checks), out);
}

void PathWalk::through_host(const TracedEndpoint& endpoint, const RouteAnswer& route,
                            SamplePacket packet, HopList& out) {
  const Ip destination = destination_of(packet);
  const vxlan::Link* port = host_.state.find(vxlan::port_name(endpoint.id));
  const vxlan::Link* bridge =
      port != nullptr && port->port ? host_.state.find(port->port->bridge) : nullptr;
  if (bridge == nullptr) return;
  const Ip next_hop = route.gateway.value_or(destination);
  if (const AddressOwner* owner = subject_.owner_of(endpoint.network, next_hop)) {
    // A workload may change its MAC, so a learned entry is wrong only if it leads to another port.
    Mac mac = owner->mac;
    const auto cached = look_up_neighbor(inside_.socket, route.link, next_hop);
    if (cached && !cached->permanent && cached->mac.value_or(mac) != mac) {
      const Mac seen = cached->mac.value_or(mac);
      const Result<vxlan::NamespaceState> tables = vxlan::dump_overlay(host_.socket);
      const auto elsewhere = [&](const vxlan::Fdb& entry) {
        return entry.mac == seen && entry.link != vxlan::port_name(owner->id);
      };
      if (tables && std::ranges::none_of(tables->fdb, elsewhere)) mac = seen;
    }
    if (own_neighbor_entry(route, next_hop, mac, out)) {
      across_bridge(endpoint, *owner, packet, out);
    }
    return;
  }
  packet.in = bridge->name;
  packet.out.clear();
  Checks checks;
  if (const auto own = look_up_route(host_.socket, {destination}); own && own->local) {
    // DNAT sends a published port's packets through other hooks.
    if (!is_published(packet)) add_checks(host_, {FirewallPath::kInput, packet}, checks);
    return add_firewall_hop("host firewall", std::move(checks), out);
  }
  if (!route.gateway) return;
  const bool v4 = destination.is_v4();
  const std::string key =
      v4 ? "ipv4/conf/" + bridge->name + "/forwarding" : "ipv6/conf/all/forwarding";
  if (!is_sysctl_set(key).value_or(true)) {
    const bool everywhere = !v4 || !is_sysctl_set("ipv4/ip_forward").value_or(true);
    append_hop(out, forwarding_disabled(subject_, key, v4, everywhere));
    return;
  }
  const auto onward = look_up_route(host_.socket, {destination, packet.source, bridge->index});
  if (!onward) {
    append_hop(out, no_onward_route(subject_, destination, onward.error()));
    return;
  }
  const vxlan::Link* uplink = host_.state.find_index(onward->link);
  if (uplink == nullptr) return;
  append_hop(out, diagnose::passed_hop("forwarding", subject_.hostname + " forwards from " +
                                                         bridge->name + " to " + uplink->name));
  packet.out = uplink->name;
  add_checks(host_, {.path = FirewallPath::kForward, .packet = packet, .link = bridge->name},
             checks);
  add_firewall_hop("host firewall", std::move(checks), out);
  if (!packet.source || vxlan::carries_mark(*uplink)) return;
  const std::string source = packet.source->str();
  append_hop(out,
             is_masqueraded(*packet.source)
                 ? diagnose::passed_hop("masquerade", source + " leaves with the host's address")
                 : diagnose::skipped_hop("masquerade",
                                         "Shoal does not masquerade " + source +
                                             ", so the destination needs a route back to it"));
}

}  // namespace shoal::diagnose
