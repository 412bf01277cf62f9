#include "worker/service/ingress/gate_routes.h"

#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <sys/socket.h>

#include <vector>

#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/marked_route.h"
#include "vxlan/netlink/message.h"

namespace shoal::worker {
namespace {

struct GateRoute {
  uint32_t table;
  Ip next_hop;
  Mac mac;
};

std::vector<GateRoute> gate_routes(const vxlan::ReturnTables& task,
                                   std::span<const vxlan::IngressGate> gates) {
  std::vector<GateRoute> routes;
  for (const std::optional<Ip>& address : {task.v4, task.v6}) {
    if (!address) continue;
    for (const vxlan::IngressGate& gate : gates) {
      const std::optional<Ip> next_hop = vxlan::gate_next_hop(gate, address->family());
      if (!next_hop) continue;
      routes.push_back({vxlan::gate_mark(gate), *next_hop, gate.mac});
    }
  }
  return routes;
}

Status ok_if_gone(const Status& deleted) {
  return !deleted.ok() && deleted.error().code == ErrorClass::kNotFound ? ok_status() : deleted;
}

Status delete_next_hop(vxlan::NetlinkSocket& socket, int link, const GateRoute& route) {
  const uint8_t family = route.next_hop.is_v4() ? AF_INET : AF_INET6;
  const std::string name = route.next_hop.str();
  rtmsg route_header{};
  route_header.rtm_family = family;
  vxlan::Message default_route(RTM_DELROUTE, NLM_F_ACK, route_header);
  default_route.put_u32(RTA_TABLE, route.table);
  SHOAL_TRY(ok_if_gone(socket.request(default_route, "remove the route via " + name)));
  ndmsg neighbour_header{};
  neighbour_header.ndm_family = family;
  neighbour_header.ndm_ifindex = link;
  vxlan::Message neighbour(RTM_DELNEIGH, NLM_F_ACK, neighbour_header);
  neighbour.put_ip(NDA_DST, route.next_hop);
  return ok_if_gone(socket.request(neighbour, "remove the neighbour " + name));
}

}  // namespace

std::vector<vxlan::PolicyRule> gate_rules(std::span<const vxlan::IngressGate> gates, Family family,
                                          uint32_t priority) {
  std::vector<vxlan::PolicyRule> rules;
  for (const vxlan::IngressGate& gate : gates) {
    if (!vxlan::gate_next_hop(gate, family)) continue;
    const uint32_t mark = vxlan::gate_mark(gate);
    rules.push_back({.family = family,
                     .priority = priority,
                     .target = mark,
                     .mark = mark,
                     .mask = UINT32_MAX,
                     .protocol = vxlan::kRouteProtocol});
  }
  return rules;
}

Status put_gate_routes(const vxlan::NamespaceFd& netns, const vxlan::ReturnTables& task,
                       std::span<const vxlan::IngressGate> gates) {
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(netns));
  const vxlan::Link seen = SHOAL_TRY(vxlan::get_link(socket, task.ifname));
  if (!seen.up) return ok_status();
  const int link = seen.index;
  for (const GateRoute& route : gate_routes(task, gates)) {
    // A task that lowers its MTU below 1280 has no IPv6 on the interface.
    if (route.next_hop.is_v6() && (!seen.inet6 || seen.inet6->disabled)) continue;
    const Prefix everything{route.next_hop.is_v4() ? Ip() : Ip::v6({}), 0};
    SHOAL_TRY(vxlan::put_neighbour(socket, link, route.next_hop, route.mac));
    SHOAL_TRY(vxlan::put_route(socket, route.table, everything, route.next_hop, link));
  }
  return ok_status();
}

Status delete_gate_routes(const vxlan::NamespaceFd& netns, const vxlan::ReturnTables& task,
                          std::span<const vxlan::IngressGate> gates) {
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(netns));
  const Result<vxlan::Link> link = vxlan::get_link(socket, task.ifname);
  // The kernel removes routes and neighbours together with their interface.
  if (!link.ok()) return ok_if_gone(link.error());
  for (const GateRoute& route : gate_routes(task, gates)) {
    SHOAL_TRY(delete_next_hop(socket, link->index, route));
  }
  return ok_status();
}

}  // namespace shoal::worker
