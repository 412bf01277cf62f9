#include "diagnose/observe/ingress/port_rules.h"

#include <net/if.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <set>
#include <system_error>

#include "base/runtime/files.h"
#include "diagnose/observe/kernel_lookups.h"
#include "diagnose/observe/trace/probes.h"
#include "diagnose/verdict/host/firewall_verdict.h"
#include "diagnose/verdict/trace/firewall_verdict.h"
#include "diagnose/verdict/trace/path_hops.h"
#include "vxlan/filter/elements.h"
#include "vxlan/filter/foreign_check.h"
#include "vxlan/filter/ingress_table.h"
#include "vxlan/netlink/dump.h"
#include "worker/kernel/port_filter.h"

namespace shoal::diagnose {
namespace {

using vxlan::FirewallQuery;

constexpr size_t kMaxReportedBackends = 1024;
constexpr size_t kMaxFirewallBackends = 8;
// nftables pads each field of a concatenation to this size.
constexpr size_t kMapField = 4;
constexpr uint8_t kSynFlag = 0x02;
constexpr uint8_t kSynAckFlags = 0x12;

uint16_t port_at(const Bytes& bytes, size_t offset) {
  return static_cast<uint16_t>(bytes[offset] << 8 | bytes[offset + 1]);
}

// A missing table or map has no elements.
Result<std::vector<vxlan::MapElement>> map_elements(vxlan::NetfilterSocket& socket,
                                                    std::string_view table, std::string_view map) {
  Result<std::vector<vxlan::MapElement>> elements = socket.list(table, map);
  if (!elements && elements.error().code == ErrorClass::kNotFound) {
    return std::vector<vxlan::MapElement>();
  }
  return elements;
}

// ports_table.h describes the keys and the values.
std::optional<HostPort> endpoint_target(const vxlan::MapElement& element, const InboundFlow& flow) {
  const ByteView address = flow.to.ip.bytes();
  const Bytes& key = element.key;
  if (key.size() < 2 * kMapField || element.value.size() < address.size()) return std::nullopt;
  const size_t protocol = key.size() - 2 * kMapField;
  const size_t port = key.size() - kMapField;
  if (protocol != 0 && !std::ranges::equal(ByteView(key).first(protocol), address)) return {};
  const Bytes& last = element.key_end.size() == key.size() ? element.key_end : key;
  if (key[protocol] != static_cast<uint8_t>(flow.protocol) || flow.to.port < port_at(key, port) ||
      flow.to.port > port_at(last, port)) {
    return std::nullopt;
  }
  const Result<Ip> target = Ip::from_bytes(ByteView(element.value).first(address.size()));
  if (!target) return std::nullopt;
  const bool translated = element.value.size() == address.size() + kMapField;
  return HostPort{*target, translated ? port_at(element.value, address.size()) : flow.to.port};
}

Result<std::set<HostPort>> endpoint_backends(vxlan::NetfilterSocket& socket,
                                             const InboundFlow& flow) {
  for (const std::string_view map : vxlan::kPortMaps) {
    if (map.ends_with('4') != flow.to.ip.is_v4()) continue;
    const auto elements = SHOAL_TRY(map_elements(socket, vxlan::kPortsTable, map));
    for (const vxlan::MapElement& element : elements) {
      if (const auto target = endpoint_target(element, flow)) return std::set{*target};
    }
  }
  return std::set<HostPort>();
}

Result<std::set<HostPort>> mesh_backends(vxlan::NetfilterSocket& socket, const InboundFlow& flow) {
  std::vector<vxlan::MapElement> elements;
  for (const std::string_view map : vxlan::kLotMaps) {
    if (map.ends_with('4') != flow.to.ip.is_v4()) continue;
    std::ranges::move(SHOAL_TRY(map_elements(socket, vxlan::kIngressTable, map)),
                      std::back_inserter(elements));
  }
  std::set<HostPort> out;
  for (const vxlan::MapElement& element : elements) {
    const std::optional<vxlan::IngressLot> lot = vxlan::parse_lot(element);
    if (!lot || lot->port != flow.to.port || lot->address.value_or(flow.to.ip) != flow.to.ip)
      continue;
    if (lot->protocol != static_cast<uint8_t>(flow.protocol)) continue;
    out.insert({lot->backend, port_at(element.value, element.value.size() - kMapField)});
    if (out.size() == kMaxReportedBackends) break;
  }
  return out;
}

std::string interface_name(uint32_t index) {
  std::array<char, IF_NAMESIZE> name{};
  return if_indextoname(index, name.data()) != nullptr ? name.data() : "";
}

// Returns 0 if there is no route.
uint32_t interface_towards(vxlan::NetlinkSocket& routes, const Ip& address) {
  const Result<RouteAnswer> route = look_up_route(routes, {address});
  return route ? static_cast<uint32_t>(route->link) : 0;
}

// Returns the interface that has `address`, or "". It replaces an unspecified address with the one
// that outside clients most likely use.
Result<std::string> find_entry_interface(vxlan::NetlinkSocket& routes, Ip& address) {
  if (address.is_loopback()) return std::string("lo");
  auto addresses = SHOAL_TRY(vxlan::dump_addresses(routes));
  if (address.is_unspecified()) {
    const uint32_t uplink = interface_towards(routes, vxlan::outside_sample(Family::kV4));
    std::erase_if(addresses, [](const auto& each) {
      return each.second.ip.is_loopback() || each.second.ip.is_link_local();
    });
    const auto best = std::ranges::min_element(addresses, {}, [&](const auto& each) {
      return std::tuple(each.second.ip.is_v6(), static_cast<uint32_t>(each.first) != uplink,
                        each.first);
    });
    if (best != addresses.end()) address = best->second.ip;
  }
  for (const auto& [index, prefix] : addresses) {
    if (prefix.ip == address) return interface_name(static_cast<uint32_t>(index));
  }
  return std::string();
}

Hop inbound_forwarding_hop(const std::string& in, const std::string& out, Family family,
                           const std::string& hostname) {
  const bool v4 = family == Family::kV4;
  const std::string key =
      v4 ? "net/ipv4/conf/" + in + "/forwarding" : "net/ipv6/conf/all/forwarding";
  const Result<std::string> value = read_file("/proc/sys/" + key, 64);
  if (!value) return diagnose::skipped_hop("forwarding", value.error().message);
  if (!value->starts_with('0')) return diagnose::passed_hop("forwarding", in + " to " + out);
  const Result<std::string> global = read_file("/proc/sys/net/ipv4/ip_forward", 64);
  const bool everywhere = v4 && global && global->starts_with('0');
  return inbound_forwarding_disabled(hostname, in, key, everywhere);
}

// Returns the first packet of the connection and the reply to it. Without a backend, the packet is
// for a process on the host.
std::array<FirewallQuery, 2> inbound_queries(const InboundFlow& flow, const std::string& in,
                                             const std::string& out,
                                             const std::optional<HostPort>& backend) {
  const HostPort to = backend.value_or(flow.to);
  FirewallQuery first;
  first.path = backend ? FirewallQuery::Path::kForward : FirewallQuery::Path::kInput;
  first.packet.family = to.ip.family();
  first.packet.in = in;
  first.packet.out = out;
  first.packet.source = flow.client;
  first.packet.destination = to.ip;
  first.packet.port = to.port;
  first.packet.protocol = static_cast<uint8_t>(flow.protocol);
  first.packet.dnat = backend.has_value();
  first.link = out;

  FirewallQuery reply = first;
  if (!backend) reply.path = FirewallQuery::Path::kOutput;
  std::swap(reply.packet.in, reply.packet.out);
  std::swap(reply.packet.source, reply.packet.destination);
  std::swap(reply.packet.port, reply.packet.source_port);
  reply.packet.state = vxlan::SamplePacket::State::kEstablished;
  if (backend) {
    first.original_destination = flow.to.ip;
    first.original_port = flow.to.port;
  }
  if (flow.protocol == manager::Protocol::kTcp) {
    first.packet.tcp_flags = kSynFlag;
    reply.packet.tcp_flags = kSynAckFlags;
  }
  return {first, reply};
}

// `in` has the flow's address. A known client arrives where the route to it leaves.
std::optional<Hop> input_rules_hop(vxlan::NetlinkSocket& routes, const InboundFlow& flow,
                                   const std::string& in, const std::string& hostname) {
  const std::shared_ptr<worker::PortFilter> filter = worker::PortFilter::current();
  if (filter == nullptr) return std::nullopt;
  const std::string link =
      flow.client ? interface_name(interface_towards(routes, *flow.client)) : "";
  const auto closed = filter->closed_to(
      flow.client.value_or(vxlan::outside_sample(flow.to.ip.family())), link.empty() ? in : link,
      {static_cast<uint8_t>(flow.protocol), flow.to.ip, flow.to.port, flow.to.port});
  if (!closed) return std::nullopt;
  return host_check::closed_port_hop(hostname, *closed);
}

}  // namespace

Status trace_port_rules(InboundFlow flow, const std::string& hostname,
                        agent::TracePublishedPortResponse& out) {
  vxlan::NetlinkSocket routes = SHOAL_TRY(vxlan::NetlinkSocket::open_here());
  const std::string in = SHOAL_TRY(find_entry_interface(routes, flow.to.ip));
  if (in.empty()) return ok_status();
  out.set_address_is_local(true);
  out.set_address(flow.to.ip.str());
  if (flow.client && flow.client->family() != flow.to.ip.family()) {
    return invalid_argument("the source " + flow.client->str() + " cannot reach " +
                            flow.to.ip.str() + ": give two addresses of the same family");
  }

  const vxlan::NamespaceFd host = SHOAL_TRY(vxlan::NamespaceFd::open_own());
  vxlan::NetfilterSocket maps = SHOAL_TRY(vxlan::NetfilterSocket::open(host));
  std::set<HostPort> backends = SHOAL_TRY(endpoint_backends(maps, flow));
  if (backends.empty()) {
    backends = SHOAL_TRY(mesh_backends(maps, flow));
    out.set_routing_mesh(!backends.empty());
  }
  for (const HostPort& backend : backends) {
    agent::TraceFlow& added = *out.add_backends();
    added.set_address(backend.ip.str());
    added.set_port(backend.port);
    added.set_udp(flow.protocol == manager::Protocol::kUdp);
  }
  // Only the host's own processes connect to a loopback address, and nothing forwards for them.
  if (flow.to.ip.is_loopback()) return ok_status();

  std::vector<FirewallQuery> queries;
  std::string link;
  if (!backends.empty()) {
    link = out.routing_mesh() ? std::string(vxlan::kIngressLink)
                              : interface_name(interface_towards(routes, backends.begin()->ip));
    *out.add_hops() = inbound_forwarding_hop(in, link, flow.to.ip.family(), hostname);
  }
  const auto ask = [&](const std::optional<HostPort>& backend) {
    for (const auto& query : inbound_queries(flow, in, link, backend)) queries.push_back(query);
  };
  if (backends.empty()) ask(std::nullopt);
  for (const HostPort& backend : backends) {
    if (queries.size() < 2 * kMaxFirewallBackends) ask(backend);
  }
  const Hop rules = inbound_firewall_hop(queries, vxlan::find_firewall_drops(queries), flow.client,
                                         flow.to, hostname);
  std::optional<Hop> closed;
  if (!backends.empty()) closed = input_rules_hop(routes, flow, in, hostname);
  if (!closed || rules.result() == Hop::FAILED) *out.add_hops() = rules;
  if (closed) *out.add_hops() = *closed;
  for (Hop& hop : *out.mutable_hops()) hop.set_node(hostname);
  return ok_status();
}

agent::ProbeResult connect_from_host(const HostPort& to) {
  agent::ProbeResult out;
  int error = 0;
  run_probes(std::array{LiveProbe{to, 0, &out, false, &error}});
  // An obstacle on this host, such as a missing route, says nothing about the port.
  const bool local = out.outcome() == agent::ProbeResult::BLOCKED ||
                     (out.outcome() == agent::ProbeResult::UNREACHABLE && error != EHOSTUNREACH &&
                      error != EACCES);
  if (local) out.set_outcome(agent::ProbeResult::NOT_SENT);
  return out;
}

}  // namespace shoal::diagnose
