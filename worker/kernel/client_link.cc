#include "worker/kernel/client_link.h"

#include <net/if.h>
#include <netinet/in.h>
//
#include <linux/if_addr.h>
#include <linux/rtnetlink.h>

#include <algorithm>
#include <utility>

#include "base/codec/unicode.h"
#include "base/types/format.h"
#include "vxlan/filter/client_tables.h"
#include "vxlan/filter/filter.h"
#include "vxlan/netlink/apply.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/marked_route.h"

namespace shoal::worker {
namespace {

constexpr int kAddToClientLink = NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL;

// Without ARP, an interface sends to its own MAC address, so both ends have the same one.
Mac client_link_mac() { return Mac({0x02, 's', 'h', 'o', 'a', 'l'}); }

bool is_host_end(const vxlan::Link& link) {
  return link.kind == vxlan::LinkKind::kVeth && link.mac == client_link_mac();
}

uint8_t client_family(const Ip& ip) { return ip.is_v4() ? AF_INET : AF_INET6; }

// A client always has its IPv4 address, without which systemd-resolved ignores the link.
std::vector<Ip> client_addresses(std::span<const Prefix> subnets) {
  std::vector<Ip> out{client_address(Family::kV4)};
  if (std::ranges::any_of(subnets, &Ip::is_v6, &Prefix::ip)) {
    out.push_back(client_address(Family::kV6));
  }
  return out;
}

Status unless_present(const Status& added) {
  return !added && added.error().code == ErrorClass::kAlreadyExists ? ok_status() : added;
}

Status raise_client_link(const vxlan::NamespaceFd& space, vxlan::NetlinkSocket& socket,
                         const vxlan::Link& link, bool ipv6) {
  if (link.inet6 && (link.inet6->disabled == ipv6 || link.inet6->accept_ra)) {
    const vxlan::SetLink change{
        .name = link.name, .index = link.index, .inet6 = vxlan::Inet6Config{!ipv6}};
    SHOAL_TRY(vxlan::apply({{.action = change}}, {.overlay = &socket, .overlay_space = &space}));
  }
  ifinfomsg header{};
  header.ifi_index = link.index;
  header.ifi_flags = header.ifi_change = IFF_UP | IFF_NOARP;
  vxlan::Message message(RTM_NEWLINK, 0, header);
  return socket.request(message, "set up interface " + link.name);
}

Status add_client_address(vxlan::NetlinkSocket& socket, int link, const Ip& ip) {
  ifaddrmsg header{};
  header.ifa_family = client_family(ip);
  header.ifa_prefixlen = static_cast<uint8_t>(ip.bits());
  header.ifa_index = static_cast<unsigned>(link);
  vxlan::Message message(RTM_NEWADDR, kAddToClientLink, header);
  message.put_ip(IFA_LOCAL, ip);
  message.put_ip(IFA_ADDRESS, ip);
  if (ip.is_v6()) {
    // The address is deprecated, so that the kernel does not choose it for other destinations.
    const ifa_cacheinfo lifetimes{.ifa_prefered = 0, .ifa_valid = UINT32_MAX};
    message.put(IFA_CACHEINFO, &lifetimes, sizeof lifetimes);
    message.put_u32(IFA_FLAGS, IFA_F_NODAD | IFA_F_NOPREFIXROUTE);
  }
  return unless_present(socket.request(message, "add the address " + ip.str()));
}

Status add_client_route(vxlan::NetlinkSocket& socket, int link, const Prefix& subnet) {
  rtmsg header{};
  header.rtm_family = client_family(subnet.ip);
  header.rtm_dst_len = subnet.length;
  header.rtm_table = RT_TABLE_MAIN;
  header.rtm_protocol = vxlan::kRouteProtocol;
  header.rtm_scope = subnet.ip.is_v4() ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE;
  header.rtm_type = RTN_UNICAST;
  vxlan::Message message(RTM_NEWROUTE, kAddToClientLink, header);
  message.put_ip(RTA_DST, subnet.first());
  message.put_u32(RTA_OIF, static_cast<uint32_t>(link));
  message.put_u32(RTA_PRIORITY, vxlan::kGatewayMetric);
  message.put_ip(RTA_PREFSRC, client_address(subnet.ip.family()));
  message.nest(RTA_METRICS, [&] { message.put_u32(RTAX_HOPLIMIT, kClientHopLimit); });
  return unless_present(socket.request(message, "add the route to " + subnet.str()));
}

// A VPN that takes all traffic may have a routing rule before the main table.
Status check_client_route(vxlan::NetlinkSocket& socket, int link, const Prefix& subnet) {
  rtmsg header{};
  header.rtm_family = client_family(subnet.ip);
  header.rtm_dst_len = static_cast<uint8_t>(subnet.ip.bits());
  vxlan::Message message(RTM_GETROUTE, 0, header);
  message.put_ip(RTA_DST, subnet.first().plus(1));
  int chosen = 0;
  const Status found = socket.get(message, "look up a route", [&](const nlmsghdr* part) {
    if (part->nlmsg_type != RTM_NEWROUTE) return;
    chosen = vxlan::Attributes::of<rtmsg>(part).number<int32_t>(RTA_OIF).value_or(0);
  });
  if (found && chosen == link) return ok_status();
  return conflict(
      format("a routing rule of this host diverts subnet {0}: run `ip {1} rule add to "
             "{0} lookup main`",
             subnet.str(), subnet.ip.is_v4() ? "-4" : "-6"));
}

}  // namespace

Status ensure_nft_table(const vxlan::NamespaceFd& space, vxlan::nft::Table table) {
  if (SHOAL_TRY(vxlan::has_table(space, table))) return ok_status();
  SHOAL_TRY(vxlan::run_rules(space, vxlan::nft::Transaction::replacing(std::move(table)), {}));
  return ok_status();
}

Status route_gateway(const vxlan::NamespaceFd& gateway, std::span<const Prefix> subnets,
                     uint16_t dns_port) {
  SHOAL_TRY(ensure_nft_table(gateway, vxlan::render_gateway_table(dns_port)));
  const std::vector<Ip> clients = client_addresses(subnets);
  const bool ipv6 = clients.back().is_v6();
  SHOAL_TRY(vxlan::run_in_namespace(gateway, [ipv6]() -> Status {
    // A new namespace inherits the host's IPv4 settings, in which "all" and "default" may differ.
    for (const char* const link : {kClientLink, kGatewayUplink}) {
      SHOAL_TRY(vxlan::write_sysctl(format("net/ipv4/conf/{}/forwarding", link), "1", false));
    }
    SHOAL_TRY(
        vxlan::write_sysctl(format("net/ipv4/conf/{}/route_localnet", kClientLink), "1", false));
    return ipv6 ? vxlan::write_sysctl("net/ipv6/conf/all/forwarding", "1", false) : ok_status();
  }));
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(gateway));
  const vxlan::Link link = SHOAL_TRY(vxlan::get_link(socket, std::string(kClientLink)));
  SHOAL_TRY(raise_client_link(gateway, socket, link, ipv6));
  for (const Ip& ip : clients) {
    SHOAL_TRY(vxlan::restore_route(socket, RT_TABLE_MAIN, {ip, static_cast<uint8_t>(ip.bits())},
                                   link.index));
  }
  return ok_status();
}

Result<std::vector<UsedPrefix>> read_used_prefixes(std::span<const Prefix> subnets,
                                                   const std::string& own_link) {
  constexpr size_t kMaxOverlaps = 256;
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open_here());
  const Result<vxlan::Link> own = vxlan::get_link(socket, own_link);
  std::vector<std::pair<Prefix, int>> routes;
  const auto take = [&](const nlmsghdr* part) {
    if (part->nlmsg_type != RTM_NEWROUTE || routes.size() == kMaxOverlaps) return;
    const auto& header = *static_cast<const rtmsg*>(nlmsg_data(part));
    const auto attributes = vxlan::Attributes::of<rtmsg>(part);
    const std::optional<Ip> destination = attributes.ip(RTA_DST);
    const int link = attributes.number<int32_t>(RTA_OIF).value_or(0);
    if (!destination || (header.rtm_type != RTN_UNICAST && header.rtm_type != RTN_LOCAL) ||
        (header.rtm_flags & RTM_F_CLONED) != 0 || (own && own->index == link)) {
      return;
    }
    const Prefix to{*destination, header.rtm_dst_len};
    if (std::ranges::any_of(subnets, [&](const Prefix& each) { return each.overlaps(to); })) {
      routes.emplace_back(to, link);
    }
  };
  vxlan::Message request(RTM_GETROUTE, 0, rtmsg{});
  SHOAL_TRY(socket.dump(request, "list routes", take, [&] { routes.clear(); }));
  std::vector<UsedPrefix> out;
  for (const auto& [to, index] : routes) {
    const Result<vxlan::Link> link = vxlan::get_link(socket, index);
    out.push_back({to, link ? "interface " + escape_line(link->name) : "a route"});
  }
  return out;
}

Status connect_host(const vxlan::NamespaceFd& gateway, const std::string& link,
                    std::span<const Prefix> subnets) {
  const vxlan::NamespaceFd host = SHOAL_TRY(vxlan::NamespaceFd::open_own());
  vxlan::NetlinkSocket outside = SHOAL_TRY(vxlan::NetlinkSocket::open_here());
  vxlan::NetlinkSocket inside = SHOAL_TRY(vxlan::NetlinkSocket::open(gateway));
  const vxlan::Link overlay = SHOAL_TRY(vxlan::get_link(inside, std::string(kGatewayUplink)));
  const Result<vxlan::Link> found = vxlan::get_link(outside, link);
  if (found && !is_host_end(*found)) {
    return conflict(
        format("interface {} already leads to a network of that name: stop the `shoal "
               "vpn` that created it",
               link));
  }
  vxlan::Plan plan;
  const bool paired = found && vxlan::get_link(inside, std::string(kClientLink)).ok();
  if (!paired) {
    if (found) plan.push_back({.action = vxlan::DeleteLink{link, found->index}});
    vxlan::CreateVethPair pair;
    pair.port.name = link;
    pair.inside.name = kClientLink;
    pair.port.mac = pair.inside.mac = client_link_mac();
    pair.port.mtu = pair.inside.mtu = overlay.mtu;
    plan.push_back({.action = pair});
  }
  // The gateway would have to segment larger packets in software.
  if (!paired || found->mtu != overlay.mtu || found->gso_max_size != overlay.gso_max_size) {
    plan.push_back({.action = vxlan::SetLink{
                        .name = link, .mtu = overlay.mtu, .gso_max_size = overlay.gso_max_size}});
    plan.push_back(
        {vxlan::Place::kEndpoint, vxlan::SetLink{.name = kClientLink, .mtu = overlay.mtu}});
  }
  SHOAL_TRY(vxlan::apply(plan, {.overlay = &outside,
                                .overlay_space = &host,
                                .endpoint = &inside,
                                .endpoint_space = &gateway}));
  const vxlan::Link own = SHOAL_TRY(vxlan::get_link(outside, link));
  const std::vector<Ip> addresses = client_addresses(subnets);
  SHOAL_TRY(raise_client_link(host, outside, own, addresses.back().is_v6()));
  for (const Ip& ip : addresses) SHOAL_TRY(add_client_address(outside, own.index, ip));
  for (const Prefix& subnet : subnets) {
    SHOAL_TRY(add_client_route(outside, own.index, subnet));
    SHOAL_TRY(check_client_route(outside, own.index, subnet));
  }
  return ok_status();
}

Status disconnect_host(const std::string& link) {
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open_here());
  const Result<vxlan::Link> found = vxlan::get_link(socket, link);
  if (!found && found.error().code != ErrorClass::kNotFound) return found.error();
  if (!found || !is_host_end(*found)) return ok_status();
  return vxlan::apply({{.action = vxlan::DeleteLink{link, found->index}}}, {.overlay = &socket});
}

}  // namespace shoal::worker
