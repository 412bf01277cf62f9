#include "diagnose/observe/trace/trace.h"

#include <algorithm>
#include <thread>

#include "base/runtime/thread_start.h"
#include "diagnose/observe/trace/listeners.h"
#include "diagnose/observe/trace/path_walk.h"
#include "diagnose/observe/trace/probes.h"
#include "diagnose/verdict/trace/listener_verdict.h"
#include "diagnose/verdict/trace/path_hops.h"
#include "vxlan/filter/elements.h"
#include "vxlan/netlink/dump.h"

namespace shoal::diagnose {
namespace {

using agent::DestinationTrace;

constexpr uint32_t kSmallPingSize = 84;
// Loopback has an MTU beyond the largest IPv4 packet.
constexpr uint32_t kLargestPingSize = 65000;
constexpr int kMaxReturnedListeners = 64;
constexpr uint32_t kMaxSampleMs = 2000;

bool has_failed(const HopList& hops) {
  return std::ranges::count(hops, Hop::FAILED, &Hop::result) != 0;
}

// The maps are listed one after another, so a concurrent update can make them disagree.
Result<VipBackends> read_vips(const vxlan::NamespaceFd& space) {
  vxlan::NetfilterSocket socket = SHOAL_TRY(vxlan::NetfilterSocket::open(space));
  for (int attempts_left = 2;; --attempts_left) {
    std::vector<vxlan::MapElement> elements;
    for (const std::string_view map : vxlan::kVipMaps) {
      const auto listed = socket.list(vxlan::kVipTable, map);
      if (!listed && listed.error().code == ErrorClass::kNotFound) return VipBackends();
      if (!listed) return listed.error();
      elements.insert(elements.end(), listed->begin(), listed->end());
    }
    Result<VipBackends> vips = vxlan::parse_vips(elements);
    if (vips || attempts_left == 0) return vips;
  }
}

void trace_destination(const TraceSubject& subject, const NamespaceView& inside, PathWalk& walk,
                       const Result<VipBackends>& vips, const HostPort& destination,
                       DestinationTrace& out) {
  const std::optional<RouteAnswer> route = walk.route({destination.ip}, out);
  if (!route || trace_vip(subject, vips, destination.ip, out)) return;
  vxlan::SamplePacket packet = first_packet(route->source, destination, out.flow().udp());
  packet.out = out.interface();
  if (!route->local || !walk.is_published(packet)) {
    walk.own_firewall(vxlan::FirewallQuery::Path::kOutput, packet, *out.mutable_hops());
  }
  const vxlan::Link* link = inside.state.find_index(route->link);
  const TracedEndpoint* endpoint = link != nullptr ? walk.endpoint_of(*link) : nullptr;
  if (endpoint == nullptr || route->local) return;
  if (walk.bridge_port(*endpoint, *out.mutable_hops())) walk.beyond_interface(*route, packet, out);
}

// After the probes, the ARP or ND cache shows whether the next hop answered at all.
void explain_silent_neighbor(const TraceSubject& subject, NamespaceView& inside,
                             DestinationTrace& trace) {
  const vxlan::Link* link = inside.state.find(trace.interface());
  const bool is_gateway = !trace.gateway().empty();
  const Result<Ip> next_hop = Ip::parse(is_gateway ? trace.gateway() : trace.flow().address());
  if (link == nullptr || !next_hop || !trace.mac().empty() || has_failed(trace.hops())) return;
  if (trace.vip() || subject.services.contains(*next_hop)) return;
  const auto cached = look_up_neighbor(inside.socket, link->index, *next_hop);
  if (!cached || cached->mac) return;
  // A known endpoint that does not answer has a fault of its own, which its trace shows.
  if (subject.owner_of(NetworkId(trace.network_id()), *next_hop) != nullptr) return;
  *trace.add_hops() = silent_neighbor(subject, link->name, *next_hop, is_gateway);
}

Result<agent::ReceiveCounters> counters_of(const vxlan::NamespaceFd& space) {
  agent::ReceiveCounters out;
  SHOAL_TRY(vxlan::run_in_namespace(space, [&] {
    out = read_receive_counters();
    return ok_status();
  }));
  out.set_host_udp_checksum_errors(read_receive_counters().host_udp_checksum_errors());
  return out;
}

agent::ReceiveCounters increase_of(const agent::ReceiveCounters& before,
                                   const agent::ReceiveCounters& after) {
  agent::ReceiveCounters out;
  const auto increase = [&](uint64_t (agent::ReceiveCounters::*field)() const) {
    return (after.*field)() - std::min((before.*field)(), (after.*field)());
  };
  out.set_tcp_checksum_errors(increase(&agent::ReceiveCounters::tcp_checksum_errors));
  out.set_host_udp_checksum_errors(increase(&agent::ReceiveCounters::host_udp_checksum_errors));
  out.set_echo_requests(increase(&agent::ReceiveCounters::echo_requests));
  out.set_tcp_segments(increase(&agent::ReceiveCounters::tcp_segments));
  return out;
}

void sign_hops(const TraceSubject& subject, HopList& hops) {
  for (Hop& hop : hops) {
    hop.set_node(subject.hostname);
    if (hop.has_finding() && hop.finding().nodes().empty()) {
      hop.mutable_finding()->add_nodes(subject.hostname);
    }
  }
}

// Runs inside the target's namespace.
void trace_listeners(const TraceSubject& subject, const HostPort& destination, bool udp,
                     agent::TraceTargetResponse& out) {
  Result<std::vector<agent::ListeningSocket>> sockets = list_listeners(udp);
  if (!sockets) {
    *out.add_hops() = diagnose::skipped_hop("listener", sockets.error().message);
    return;
  }
  if (const auto others = list_listeners(!udp)) {
    sockets->insert(sockets->end(), others->begin(), others->end());
  }
  for (const agent::ListeningSocket& socket : *sockets) {
    if (out.listeners_size() < kMaxReturnedListeners) *out.add_listeners() = socket;
  }
  if (destination.port == 0) return;
  Hop& hop = *out.add_hops();
  hop = judge_listeners(*sockets, destination, udp, subject.name);
  const bool translated = !udp && std::ranges::any_of(subject.endpoints, [&](const auto& each) {
    return each.to_own_name && std::ranges::count(each.addresses, destination.ip, &Prefix::ip) != 0;
  });
  for (const TracedEndpoint& own : subject.endpoints) {
    if (!translated || own.driver != "overlay" || own.addresses.empty()) continue;
    const Hop named =
        judge_listeners(*sockets, {own.addresses.front().ip, destination.port}, udp, subject.name);
    if (named.result() == Hop::PASSED) hop = named;
  }
  out.set_listening(hop.result() == Hop::PASSED);
}

// Runs inside the target's namespace.
void trace_echo_sysctl(const TraceSubject& subject, const HostPort& destination,
                       agent::TraceTargetResponse& out) {
  const std::string key =
      destination.ip.is_v4() ? "ipv4/icmp_echo_ignore_all" : "ipv6/icmp/echo_ignore_all";
  out.set_ignores_ping(is_sysctl_set(key).value_or(false));
  if (!out.ignores_ping() || destination.port != 0) return;
  *out.add_hops() = ping_ignored(subject, key);
}

}  // namespace

Result<HostPort> parse_flow(const agent::TraceFlow& flow) {
  const Ip address = SHOAL_TRY(Ip::parse(flow.address()));
  if (address.is_multicast() || address.is_unspecified() || address == Ip::v4(UINT32_MAX)) {
    return invalid_argument("cannot trace " + address.str() + ": expected a unicast address");
  }
  if (flow.port() > UINT16_MAX) {
    return invalid_argument("invalid port " + std::to_string(flow.port()) +
                            ": expected 1 to 65535");
  }
  return HostPort{address, static_cast<uint16_t>(flow.port())};
}

Status trace_destinations(const TraceSubject& subject, vxlan::NamespaceFd space,
                          const agent::TraceSourceRequest& request,
                          agent::TraceSourceResponse& out) {
  NamespaceView inside = SHOAL_TRY(NamespaceView::open(std::move(space)));
  NamespaceView host = SHOAL_TRY(NamespaceView::open(SHOAL_TRY(vxlan::NamespaceFd::open_own())));
  PathWalk walk(subject, inside, host);
  const Result<VipBackends> vips = read_vips(inside.space);
  std::vector<LiveProbe> probes;
  for (const agent::TraceFlow& flow : request.destinations()) {
    const HostPort destination = SHOAL_TRY(parse_flow(flow));
    DestinationTrace& trace = *out.add_destinations();
    *trace.mutable_flow() = flow;
    trace_destination(subject, inside, walk, vips, destination, trace);
    if (request.skip_probes() || trace.mtu() == 0) continue;
    probes.push_back({{destination.ip}, kSmallPingSize, trace.mutable_ping(), true});
    probes.push_back({{destination.ip},
                      std::min(trace.mtu(), kLargestPingSize),
                      trace.mutable_full_size_ping()});
    if (destination.port != 0 && !flow.udp()) {
      probes.push_back({destination, 0, trace.mutable_connect()});
    }
  }
  // The firewalls are read while the probes wait. The two write different fields of the traces.
  const agent::ReceiveCounters before = SHOAL_TRY(counters_of(inside.space));
  auto firewalls = concurrently([&] { walk.finish(); });
  const Status probed = vxlan::run_in_namespace(inside.space, [&] {
    run_probes(probes);
    return ok_status();
  });
  firewalls.get();
  SHOAL_TRY(probed);
  const agent::ReceiveCounters after = SHOAL_TRY(counters_of(inside.space));
  const agent::ReceiveCounters increase = increase_of(before, after);
  out.set_tcp_checksum_errors(increase.tcp_checksum_errors());
  out.set_host_udp_checksum_errors(increase.host_udp_checksum_errors());
  for (DestinationTrace& trace : *out.mutable_destinations()) {
    if (trace.has_ping()) explain_silent_neighbor(subject, inside, trace);
    overrule_by_probes(trace);
    sign_hops(subject, *trace.mutable_hops());
  }
  return ok_status();
}

Result<agent::TraceTargetResponse> trace_target(const TraceSubject& subject,
                                                vxlan::NamespaceFd space,
                                                const agent::TraceTargetRequest& request) {
  const auto until = std::chrono::steady_clock::now() +
                     std::chrono::milliseconds(std::min(request.sample_ms(), kMaxSampleMs));
  const HostPort destination = SHOAL_TRY(parse_flow(request.flow()));
  std::optional<Ip> source;
  if (!request.source_address().empty()) source = SHOAL_TRY(Ip::parse(request.source_address()));
  if (source && source->family() != destination.ip.family()) {
    return invalid_argument("the source and the destination must be of one address family");
  }
  const agent::ReceiveCounters before = SHOAL_TRY(counters_of(space));
  NamespaceView inside = SHOAL_TRY(NamespaceView::open(std::move(space)));
  NamespaceView host = SHOAL_TRY(NamespaceView::open(SHOAL_TRY(vxlan::NamespaceFd::open_own())));
  PathWalk walk(subject, inside, host);
  agent::TraceTargetResponse out;
  HopList& hops = *out.mutable_hops();
  HopList ping_firewall;
  DestinationTrace back;
  const Result<vxlan::Link> found = vxlan::find_link_with_address(inside.socket, destination.ip);
  *hops.Add() = judge_interface(subject, inside.state, found, destination.ip);
  const vxlan::Link* link = found && found->running ? &*found : nullptr;
  const TracedEndpoint* endpoint = link ? walk.endpoint_of(*link) : nullptr;
  const bool attached = link && (endpoint == nullptr || walk.bridge_port(*endpoint, hops));
  vxlan::SamplePacket packet = first_packet(source, destination, request.flow().udp());
  if (link) {
    out.set_mtu(link->mtu);
    if (endpoint != nullptr && link->mtu < walk.port_mtu(*endpoint)) {
      *hops.Add() = diagnose::passed_hop("workload mtu",
                                         subject.quoted() + " has lowered its own MTU from " +
                                             std::to_string(walk.port_mtu(*endpoint)) + " to " +
                                             std::to_string(link->mtu) +
                                             ": TCP adapts, but larger datagrams are dropped");
    }
    packet.in = source == destination.ip ? "lo" : link->name;
    walk.own_firewall(vxlan::FirewallQuery::Path::kInput, packet, hops);
    vxlan::SamplePacket ping = first_packet(source, {destination.ip}, false);
    ping.in = packet.in;
    walk.own_firewall(vxlan::FirewallQuery::Path::kInput, ping, ping_firewall);
  }
  SHOAL_TRY(vxlan::run_in_namespace(inside.space, [&] {
    trace_listeners(subject, destination, request.flow().udp(), out);
    trace_echo_sysctl(subject, destination, out);
    return ok_status();
  }));
  // Replies on the ingress network are routed by a mark, which a plain lookup does not have.
  if (attached && source && (endpoint == nullptr || !endpoint->ingress)) {
    const std::optional<RouteAnswer> route = walk.route({*source, destination.ip}, back);
    // On a local network, the source's trace covers the replies too.
    if (route && endpoint != nullptr && endpoint->driver == "overlay") {
      walk.beyond_interface(*route, reply_packet(packet), back);
    }
  }
  walk.finish();
  for (Hop& hop : *back.mutable_hops()) {
    if (hop.name() != "encryption" && hop.name() != "host firewall") {
      hop.set_name("return " + hop.name());
    }
    *hops.Add() = std::move(hop);
  }
  sign_hops(subject, hops);
  out.set_return_vtep(back.vtep());
  out.set_ignores_ping(out.ignores_ping() || has_failed(ping_firewall));
  std::this_thread::sleep_until(until);
  *out.mutable_totals() = SHOAL_TRY(counters_of(inside.space));
  *out.mutable_increase() = increase_of(before, out.totals());
  return out;
}

}  // namespace shoal::diagnose
