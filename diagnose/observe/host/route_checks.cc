// Examines the host's routes, forwarding and DNS upstreams; see checks.h.
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <net/if.h>

#include <map>
#include <set>
#include <thread>

#include "base/codec/unicode.h"
#include "base/runtime/files.h"
#include "base/runtime/thread_start.h"
#include "base/types/overlay_client.h"
#include "diagnose/observe/host/checks.h"
#include "diagnose/observe/kernel_lookups.h"
#include "model/host_bridge.h"
#include "model/ipam/node_addresses.h"
#include "model/ipam/subnet_plan.h"
#include "vxlan/filter/ingress_table.h"
#include "vxlan/netlink/dump.h"
#include "worker/dns/policy/resolv_conf.h"
#include "worker/host/local/book.h"

namespace shoal::diagnose::host_check {
namespace {

// shoald creates a bridge a moment before it enables forwarding.
constexpr std::chrono::milliseconds kForwardingGrace{300};
constexpr size_t kMaxResolvConf = size_t{64} << 10;
// A router with a full table would otherwise cost much memory.
constexpr size_t kMaxRoutes = 16'384;

Result<std::vector<HostRoute>> read_main_routes(
    const std::vector<vxlan::ForwardedLink>& own_links) {
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open_here());
  std::map<int, HostRoute> by_link;
  for (const vxlan::Link& link : SHOAL_TRY(vxlan::dump_links(socket))) {
    const bool own = vxlan::carries_mark(link) ||
                     std::ranges::count(own_links, link.name, &vxlan::ForwardedLink::name);
    by_link[link.index] = {.link = escape_line(link.name), .own_link = own};
  }
  std::vector<HostRoute> out;
  const auto take = [&](const nlmsghdr* part) {
    if (part->nlmsg_type != RTM_NEWROUTE || out.size() == kMaxRoutes) return;
    const auto& header = *static_cast<const rtmsg*>(nlmsg_data(part));
    const auto attributes = vxlan::Attributes::of<rtmsg>(part);
    const std::optional<Ip> destination = attributes.ip(RTA_DST);
    if (header.rtm_table != RT_TABLE_MAIN || header.rtm_type != RTN_UNICAST ||
        (header.rtm_flags & RTM_F_CLONED) != 0) {
      return;
    }
    const HostRoute& link = by_link[attributes.number<int>(RTA_OIF).value_or(0)];
    if (link.link == vxlan::kIngressLink) return;
    if (is_client_address(attributes.ip(RTA_PREFSRC).value_or(Ip()))) return;
    const std::optional<Ip> gateway = attributes.ip(RTA_GATEWAY);
    if (destination) {
      out.push_back({{*destination, header.rtm_dst_len}, link.link, gateway, link.own_link});
    }
    if (gateway && (header.rtm_flags & RTNH_F_ONLINK) != 0 && !gateway->is_link_local()) {
      out.push_back({manager::host_route_to(*gateway), link.link, {}, link.own_link});
    }
  };
  vxlan::Message request(RTM_GETROUTE, 0, rtmsg{});
  SHOAL_TRY(socket.dump(request, "list routes", take, [&] { out.clear(); }));
  // The default route may be in another table, or have several next hops.
  for (const Family family : {Family::kV4, Family::kV6}) {
    const Ip outside = vxlan::outside_sample(family);
    const std::optional<NextHop> hop = next_hop(outside);
    if (!hop) continue;
    out.push_back({{Ip::from_number(family, 0), 0}, escape_line(hop->link)});
    if (hop->address != outside) out.back().gateway = hop->address;
  }
  return out;
}

bool is_in_kernel(const NetworkSubnet& bridge, const std::vector<HostRoute>& routes) {
  return std::ranges::any_of(routes, [&bridge](const HostRoute& route) {
    return route.own_link && route.destination == bridge.subnet;
  });
}

bool is_zero(const std::string& sysctl) {
  const Result<std::string> value = read_file("/proc/sys/" + sysctl, 64);
  return value && value->starts_with('0');
}

std::vector<std::string> disabled_forwarding(const NodeView& view) {
  Result<vxlan::NetlinkSocket> socket = vxlan::NetlinkSocket::open_here();
  if (!socket) return {};
  const auto addresses = vxlan::dump_addresses(*socket);
  if (!addresses) return {};
  std::set<std::string> links;
  bool v6 = false;
  for (const vxlan::ForwardedLink& link : view.needs.links) {
    using Kind = vxlan::ForwardedLink::Kind;
    if (link.kind == Kind::kInternalBridge) continue;
    if (link.kind == Kind::kIngress) links.insert(link.name);
    // The host does not route for a bridge on which it has no address.
    const auto index =
        static_cast<int>(link.subnets.empty() ? 0 : if_nametoindex(link.name.c_str()));
    for (const auto& [holder, address] : *addresses) {
      if (holder != index || address.ip.is_link_local()) continue;
      if (address.ip.is_v4()) links.insert(link.name);
      v6 = v6 || address.ip.is_v6();
    }
  }
  std::vector<std::string> out;
  if (!links.empty() && is_zero("net/ipv4/ip_forward")) {
    out.emplace_back("net/ipv4/ip_forward");
  } else if (!links.empty()) {
    // IPv4 is forwarded only if the interface on which it arrives allows that.
    if (const auto uplink = next_hop(vxlan::outside_sample(Family::kV4)))
      links.insert(uplink->link);
    if (const auto hop = view.peers.empty() ? std::nullopt : next_hop(view.peers[0].cluster)) {
      if (hop->address.is_v4()) links.insert(hop->link);
    }
    for (const std::string& link : links) {
      const std::string key = "net/ipv4/conf/" + link + "/forwarding";
      if (is_zero(key)) out.push_back(escape_line(key));
    }
  }
  const std::string key6 = "net/ipv6/conf/all/forwarding";
  if (v6 && is_zero(key6) && next_hop(vxlan::outside_sample(Family::kV6))) out.push_back(key6);
  return out;
}

}  // namespace

std::optional<NextHop> next_hop(const Ip& destination) {
  Result<vxlan::NetlinkSocket> socket = vxlan::NetlinkSocket::open_here();
  if (!socket) return std::nullopt;
  const Result<RouteAnswer> route = look_up_route(*socket, {destination});
  std::array<char, IF_NAMESIZE> name{};
  if (!route || if_indextoname(static_cast<unsigned>(route->link), name.data()) == nullptr) {
    return std::nullopt;
  }
  return NextHop{name.data(), route->link, route->gateway.value_or(destination)};
}

bool is_unresolved(const NextHop& hop) {
  Result<vxlan::NetlinkSocket> socket = vxlan::NetlinkSocket::open_here();
  if (!socket) return false;
  ndmsg header{};
  header.ndm_family = hop.address.is_v4() ? AF_INET : AF_INET6;
  header.ndm_ifindex = hop.index;
  vxlan::Message request(RTM_GETNEIGH, 0, header);
  request.put_ip(NDA_DST, hop.address);
  uint16_t state = NUD_NONE;
  const Status found = socket->get(request, "look up a neighbor", [&](const nlmsghdr* message) {
    state = static_cast<const ndmsg*>(nlmsg_data(message))->ndm_state;
  });
  return found && (state & (NUD_INCOMPLETE | NUD_FAILED)) != 0;
}

std::vector<NetworkSubnet> bridge_subnets(const worker::Book& book) {
  std::vector<NetworkSubnet> out;
  for (const manager::Network* network : book.networks()) {
    // The subnets of other networks may be the host's own.
    const manager::NetworkSpec& spec = network->spec;
    if (spec.driver != "bridge" || spec.config_only || manager::uses_host_bridge(spec)) continue;
    for (const manager::Subnet& subnet : network->subnets) {
      out.push_back({spec.name, subnet.prefix, false, {subnet.gateway}});
      for (const manager::Endpoint* endpoint : book.endpoints_of(network->id)) {
        for (const Prefix& address : endpoint->addresses) out.back().taken.push_back(address.ip);
      }
    }
  }
  return out;
}

std::optional<Finding> find_hidden_client(const std::string& host,
                                          const std::vector<NetworkSubnet>& bridges,
                                          const Ip& client) {
  for (const NetworkSubnet& bridge : bridges) {
    if (!bridge.subnet.contains(client)) continue;
    Result<std::vector<HostRoute>> routes = read_main_routes({});
    if (!routes || !is_in_kernel(bridge, *routes)) return std::nullopt;
    return judge_hidden(host, bridge,
                        {.routes = std::move(*routes), .needed = {{client, "the client"}}});
  }
  return std::nullopt;
}

std::optional<Finding> find_capturing_route(const std::string& host,
                                            const std::vector<NetworkSubnet>& bridges,
                                            const Ip& endpoint) {
  for (const NetworkSubnet& bridge : bridges) {
    if (!bridge.subnet.contains(endpoint)) continue;
    Result<std::vector<HostRoute>> routes = read_main_routes({});
    const std::optional<NextHop> hop = next_hop(endpoint);
    if (!routes || !hop) return std::nullopt;
    std::erase_if(*routes, [&](const HostRoute& route) {
      return !route.destination.contains(endpoint) || route.link != escape_line(hop->link);
    });
    Outcome judged = judge_routes(host, {.routes = std::move(*routes), .subnets = {bridge}});
    if (!judged.findings.empty()) return std::move(judged.findings.front());
  }
  return std::nullopt;
}

Outcome check_routes(const NodeView& view, const std::vector<Ip>& managers) {
  Result<std::vector<HostRoute>> routes = read_main_routes(view.needs.links);
  if (!routes) return incomplete(view.host, "routes", routes.error().message);
  RouteFacts facts{std::move(*routes), view.subnets, view.local_pools};
  facts.needed = view.needed;
  for (const Ip& manager : managers) facts.needed.push_back({manager, "a manager"});
  // Any running container keeps the default bridge in the kernel.
  for (const NetworkSubnet& bridge : view.unused) {
    if (is_in_kernel(bridge, facts.routes) && judge_hidden(view.host, bridge, facts)) {
      facts.subnets.push_back(bridge);
    }
  }
  if (!view.member) facts.overlay_pool = manager::default_pool_v4();
  return judge_routes(view.host, facts);
}

Outcome check_forwarding(const NodeView& view, bool may_enable) {
  std::vector<std::string> disabled = disabled_forwarding(view);
  if (!disabled.empty()) {
    std::this_thread::sleep_for(kForwardingGrace);
    disabled = disabled_forwarding(view);
    // shoald also disables forwarding when it removes its last bridge.
    const auto exists = [](const vxlan::ForwardedLink& link) {
      return if_nametoindex(link.name.c_str()) != 0;
    };
    if (!std::ranges::all_of(view.needs.links, exists)) disabled.clear();
  }
  return judge_forwarding(view.host, {!is_zero("net/ipv4/ip_forward"), may_enable, disabled});
}

Outcome check_upstreams(const NodeView& view, const AgentSettings& settings, Moment deadline) {
  const std::string& resolv_conf = settings.resolv_conf;
  std::vector<worker::dns::UpstreamAddress> upstreams(view.configured_upstreams.begin(),
                                                      view.configured_upstreams.end());
  const std::string source = upstreams.empty() ? resolv_conf : "the configuration key dns";
  if (upstreams.empty()) {
    const Result<std::string> text = read_file(resolv_conf, kMaxResolvConf);
    if (text) upstreams = worker::dns::upstreams_of_resolv_conf(*text);
  }
  upstreams.resize(std::min(upstreams.size(), settings.max_upstreams));
  std::vector<std::future<UpstreamFacts>> probes;
  probes.reserve(upstreams.size());
  for (const auto& upstream : upstreams) {
    probes.push_back(concurrently([&] { return probe_upstream(upstream, deadline); }));
  }
  std::vector<UpstreamFacts> facts;
  facts.reserve(probes.size());
  for (auto& probe : probes) facts.push_back(probe.get());
  const bool has_default_route =
      next_hop(vxlan::outside_sample(Family::kV4)) || next_hop(vxlan::outside_sample(Family::kV6));
  return judge_upstreams(view.host, facts, source, has_default_route);
}

}  // namespace shoal::diagnose::host_check
