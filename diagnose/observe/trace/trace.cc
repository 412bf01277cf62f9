#include "diagnose/observe/trace/trace.h"

#include <algorithm>
#include <set>
#include <thread>

#include "diagnose/observe/trace/listeners.h"
#include "diagnose/observe/trace/path_walk.h"
#include "diagnose/observe/trace/probes.h"
#include "vxlan/filter/elements.h"
#include "vxlan/netlink/dump.h"

namespace shoal::worker {
namespace {

using agent::DestinationTrace;
using diagnose::Hop;
using VipBackends = std::map<Ip, std::vector<Ip>>;

constexpr uint32_t kSmallPingSize = 84;
// Loopback has an MTU beyond the largest IPv4 packet.
constexpr uint32_t kLargestPingSize = 65000;
constexpr int kMaxReturnedListeners = 64;
constexpr int kMaxReturnedBackends = 1024;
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

// Returns false if the address is no VIP.
bool trace_vip(const TraceSubject& subject, const Result<VipBackends>& vips, const Ip& address,
               DestinationTrace& out) {
  const auto service = subject.services.find(address);
  const bool expected = service != subject.services.end();
  const std::string name =
      expected ? "service " + quote_input(service->second) : "the VIP " + address.str();
  if (!vips || !vips->contains(address)) {
    if (!expected) return false;
    *out.add_hops() =
        !vips ? diagnose::skipped_hop("vip", vips.error().message)
              : subject.damaged("vip", subject.quoted() + " has no load-balancing rule for " + name,
                                "its table inet shoal-vip has no entry for " + address.str());
    return true;
  }
  out.set_vip(true);
  const std::vector<Ip>& listed = vips->at(address);
  const std::set<Ip> backends(listed.begin(), listed.end());
  for (const Ip& backend : backends) {
    if (out.backends_size() < kMaxReturnedBackends) out.add_backends(backend.str());
  }
  if (!backends.empty()) {
    *out.add_hops() = diagnose::passed_hop(
        "vip",
        address.str() + (backends.size() == 1
                             ? " forwards to " + out.backends(0)
                             : " balances over " + std::to_string(backends.size()) + " tasks"));
    return true;
  }
  *out.add_hops() = diagnose::failed_hop(
      "vip", diagnose::error_finding(
                 "no-healthy-task",
                 {name + " has no healthy task that " + subject.hostname + " can use",
                  "see why with `shoal service ps" +
                      (expected ? " " + shell_word(service->second) : "") + "`",
                  {"the VIP " + address.str() + " has no backend in " + subject.quoted()},
                  {subject.hostname}}));
  return true;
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
  diagnose::FindingText text{
      (is_gateway ? "the gateway " : "the address ") + next_hop->str() + " does not answer " +
          subject.quoted() + " on its link " + link->name,
      "check that a running machine or container on that link has the address",
      {std::string(next_hop->is_v4() ? "ARP" : "neighbor discovery") + " got no reply"},
      {subject.hostname}};
  *trace.add_hops() =
      diagnose::failed_hop("neighbor", diagnose::error_finding("unknown-address", std::move(text)));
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

// Returns the link that holds the address.
std::optional<vxlan::Link> trace_interface(const TraceSubject& subject, NamespaceView& inside,
                                           const Ip& address, HopList& out) {
  const Result<vxlan::Link> link = vxlan::find_link_with_address(inside.socket, address);
  if (link && link->running) {
    *out.Add() = diagnose::passed_hop("interface", link->name + " is up with " + address.str() +
                                                       ", MTU " + std::to_string(link->mtu));
    return *link;
  }
  if (link) {
    *out.Add() = subject.damaged(
        "interface", "the interface " + link->name + " of " + subject.quoted() + " is down",
        link->name + (link->up ? " has no carrier" : " is administratively down"));
  } else if (link.error().code == ErrorClass::kNotFound) {
    *out.Add() = subject.damaged("interface",
                                 subject.quoted() + " does not have the address " + address.str(),
                                 "no interface in its network namespace has the address");
  } else {
    *out.Add() = diagnose::skipped_hop("interface", link.error().message);
  }
  return std::nullopt;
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
  out.set_listening(hop.result() == Hop::PASSED);
}

// Runs inside the target's namespace.
void trace_echo_sysctl(const TraceSubject& subject, const HostPort& destination,
                       agent::TraceTargetResponse& out) {
  const std::string key =
      destination.ip.is_v4() ? "ipv4/icmp_echo_ignore_all" : "ipv6/icmp/echo_ignore_all";
  out.set_ignores_ping(is_sysctl_set(key).value_or(false));
  if (!out.ignores_ping() || destination.port != 0) return;
  *out.add_hops() = diagnose::failed_hop(
      "listener", diagnose::error_finding("nothing-listening",
                                          {subject.quoted() + " is configured to ignore ping",
                                           "name a TCP port in the destination to test the path",
                                           {"the sysctl net/" + key + " is 1"}}));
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

void overrule_by_probes(DestinationTrace& trace) {
  const bool pinged = trace.ping().outcome() == agent::ProbeResult::ANSWERED;
  const bool connected = trace.connect().outcome() == agent::ProbeResult::ANSWERED;
  for (Hop& hop : *trace.mutable_hops()) {
    // A rule can drop one port and admit ping. The underlay's ports carry both alike.
    const bool per_flow =
        hop.name().ends_with("firewall") && hop.finding().code() != "port-blocked";
    const bool answered = connected || (pinged && (!per_flow || trace.flow().port() == 0));
    if (!answered || hop.result() == Hop::PASSED) continue;
    if (hop.result() == Hop::FAILED) {
      hop = diagnose::skipped_hop(hop.name(),
                                  "the probe passed, although it seemed that " + hop.detail());
    } else if (per_flow) {
      hop = diagnose::passed_hop(hop.name(), "the rules admitted the probe");
    }
  }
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
    probes.push_back({{destination.ip}, kSmallPingSize, trace.mutable_ping()});
    probes.push_back({{destination.ip},
                      std::min(trace.mtu(), kLargestPingSize),
                      trace.mutable_full_size_ping()});
    if (destination.port != 0 && !flow.udp()) {
      probes.push_back({destination, 0, trace.mutable_connect()});
    }
  }
  // The firewalls are read while the probes wait. The two write different fields of the traces.
  const agent::ReceiveCounters before = SHOAL_TRY(counters_of(inside.space));
  std::thread firewalls([&] { walk.finish(); });
  const Status probed = vxlan::run_in_namespace(inside.space, [&] {
    run_probes(probes);
    return ok_status();
  });
  firewalls.join();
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
  const auto link = trace_interface(subject, inside, destination.ip, hops);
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

}  // namespace shoal::worker
