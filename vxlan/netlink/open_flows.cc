#include "vxlan/netlink/open_flows.h"

#include <linux/inet_diag.h>
#include <linux/netfilter/nf_conntrack_tcp.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include <algorithm>
#include <cerrno>
#include <set>

#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/errno_error.h"

namespace shoal::vxlan {
namespace open_flows {
namespace {

// This is the default of net.ipv4.ip_local_port_range.
bool is_ephemeral(uint16_t port) { return port >= 32768 && port <= 60999; }

struct Socket {
  inet_diag_msg raw;
  OpenFlow flow;  // without a direction

  bool listens() const { return flow.peer.port == 0; }
};

HostPort socket_end(uint8_t family, const uint32_t (&words)[4], uint16_t port) {
  in6_addr address{};
  std::memcpy(&address, words, sizeof address);
  if (family == AF_INET) return {Ip::v4(ntohl(words[0])), ntohs(port)};
  if (IN6_IS_ADDR_V4MAPPED(&address)) return {Ip::v4(ntohl(words[3])), ntohs(port)};
  return {Ip::v6(std::to_array(address.s6_addr)), ntohs(port)};
}

Result<std::vector<Socket>> list_sockets(NetlinkSocket& diag, uint8_t protocol,
                                         uint32_t only_states = UINT32_MAX) {
  // A UDP socket that is not connected has the state CLOSE.
  constexpr uint32_t kUdpStates = 1U << TCP_ESTABLISHED | 1U << TCP_CLOSE;
  constexpr uint32_t kTcpStates = 1U << TCP_ESTABLISHED | 1U << TCP_SYN_RECV | 1U << TCP_FIN_WAIT1 |
                                  1U << TCP_FIN_WAIT2 | 1U << TCP_CLOSE_WAIT | 1U << TCP_LAST_ACK |
                                  1U << TCP_LISTEN;
  std::vector<Socket> out;
  const auto add = [&](const nlmsghdr* message) {
    if (message->nlmsg_len < NLMSG_LENGTH(sizeof(inet_diag_msg))) return;
    const auto& raw = *static_cast<const inet_diag_msg*>(nlmsg_data(message));
    out.push_back(
        {raw,
         {protocol, false, socket_end(raw.idiag_family, raw.id.idiag_src, raw.id.idiag_sport),
          socket_end(raw.idiag_family, raw.id.idiag_dst, raw.id.idiag_dport)}});
  };
  for (const uint8_t family : {AF_INET, AF_INET6}) {
    inet_diag_req_v2 header{.sdiag_family = family, .sdiag_protocol = protocol};
    header.idiag_states = only_states & (protocol == IPPROTO_UDP ? kUdpStates : kTcpStates);
    Message request(SOCK_DIAG_BY_FAMILY, 0, header);
    const size_t before = out.size();
    const Status listed = diag.dump(request, "list sockets", add, [&] { out.resize(before); });
    // The kernel may lack IPv6 or udp_diag.
    const bool optional = family == AF_INET6 || protocol == IPPROTO_UDP;
    if (!listed && !(optional && listed.error().code == ErrorClass::kNotFound)) {
      return listed.error();
    }
  }
  return out;
}

struct Tuple {
  uint8_t protocol = 0;
  HostPort source, destination;
};

Tuple read_tuple(const Attributes& tuple) {
  const Attributes ips = tuple.nested(CTA_TUPLE_IP);
  const Attributes ports = tuple.nested(CTA_TUPLE_PROTO);
  const auto end = [&](int v4, int v6, int port) {
    return HostPort{ips.ip(ips.has(v4) ? v4 : v6).value_or(Ip()),
                    ntohs(ports.number<uint16_t>(port).value_or(0))};
  };
  return {ports.number<uint8_t>(CTA_PROTO_NUM).value_or(0),
          end(CTA_IP_V4_SRC, CTA_IP_V6_SRC, CTA_PROTO_SRC_PORT),
          end(CTA_IP_V4_DST, CTA_IP_V6_DST, CTA_PROTO_DST_PORT)};
}

// The kernel marks a connection as liberal if it did not see the SYN, and then guesses its
// direction.
bool is_open_since_syn(const Attributes& entry) {
  const Attributes tcp = entry.nested(CTA_PROTOINFO).nested(CTA_PROTOINFO_TCP);
  const uint8_t state = tcp.number<uint8_t>(CTA_PROTOINFO_TCP_STATE).value_or(0);
  const uint8_t flags = tcp.number<uint8_t>(CTA_PROTOINFO_TCP_FLAGS_ORIGINAL).value_or(0);
  return state >= TCP_CONNTRACK_SYN_RECV && state <= TCP_CONNTRACK_CLOSE_WAIT &&
         (flags & IP_CT_TCP_FLAG_BE_LIBERAL) == 0;
}

// A namespace tracks connections only while it has NAT rules, such as those of VIPs.
Result<std::set<OpenFlow>> list_tracked(const NamespaceFd& workload) {
  std::set<OpenFlow> out;
  NetlinkSocket routes = SHOAL_TRY(NetlinkSocket::open(workload));
  std::set<Ip> own;
  for (const auto& [link, prefix] : SHOAL_TRY(dump_addresses(routes))) own.insert(prefix.ip);
  const auto add = [&](const nlmsghdr* message) {
    const Attributes entry = Attributes::of<nfgenmsg>(message);
    for (const bool inbound : {true, false}) {
      // The packets of this tuple arrive in the namespace.
      const Tuple tuple = read_tuple(entry.nested(inbound ? CTA_TUPLE_ORIG : CTA_TUPLE_REPLY));
      const bool open = tuple.protocol == IPPROTO_UDP || tuple.protocol == IPPROTO_SCTP ||
                        (tuple.protocol == IPPROTO_TCP && is_open_since_syn(entry));
      if (open && own.contains(tuple.destination.ip) && !own.contains(tuple.source.ip) &&
          !tuple.source.ip.is_loopback()) {
        out.insert({tuple.protocol, inbound, tuple.destination, tuple.source});
      }
    }
  };
  NetlinkSocket socket = SHOAL_TRY(NetlinkSocket::open(workload, NETLINK_NETFILTER));
  Message request(NFNL_SUBSYS_CTNETLINK << 8 | IPCTNL_MSG_CT_GET, 0, nfgenmsg{});
  const Status listed = socket.dump(request, "list conntrack entries", add, [&] { out.clear(); });
  // A kernel without ctnetlink answers EINVAL.
  if (!listed && listed.error().code != ErrorClass::kInvalidArgument) return listed.error();
  return out;
}

bool has_either_direction(const std::set<OpenFlow>& flows, OpenFlow flow) {
  if (flows.contains(flow)) return true;
  flow.inbound = !flow.inbound;
  return flows.contains(flow);
}

}  // namespace
}  // namespace open_flows

Result<std::vector<OpenFlow>> list_open_flows(const NamespaceFd& workload) {
  using namespace open_flows;
  std::set<OpenFlow> flows = SHOAL_TRY(list_tracked(workload));
  NetlinkSocket diag = SHOAL_TRY(NetlinkSocket::open(workload, NETLINK_SOCK_DIAG));
  for (const uint8_t protocol : {IPPROTO_TCP, IPPROTO_UDP}) {
    const std::vector<Socket> sockets = SHOAL_TRY(list_sockets(diag, protocol));
    std::set<uint16_t> listening;
    for (const Socket& socket : sockets) {
      if (socket.listens()) listening.insert(socket.flow.local.port);
    }
    for (const Socket& socket : sockets) {
      OpenFlow flow = socket.flow;
      if (socket.listens() || has_either_direction(flows, flow)) continue;
      // A server may close its listening socket after accept().
      flow.inbound = listening.contains(flow.local.port) ||
                     (!is_ephemeral(flow.local.port) && is_ephemeral(flow.peer.port));
      flows.insert(flow);
    }
  }
  return std::vector(flows.begin(), flows.end());
}

Result<std::vector<uint16_t>> list_udp_server_ports(const NamespaceFd& workload) {
  using namespace open_flows;
  NetlinkSocket diag = SHOAL_TRY(NetlinkSocket::open(workload, NETLINK_SOCK_DIAG));
  std::set<uint16_t> ports;
  for (const Socket& socket : SHOAL_TRY(list_sockets(diag, IPPROTO_UDP))) {
    const uint16_t port = socket.flow.local.port;
    if (socket.listens() && !is_ephemeral(port)) ports.insert(port);
  }
  return std::vector(ports.begin(), ports.end());
}

Result<ServerPorts> list_server_ports(const NamespaceFd& workload) {
  using namespace open_flows;
  constexpr uint32_t kServerStates = 1U << TCP_LISTEN | 1U << TCP_CLOSE;
  NetlinkSocket diag = SHOAL_TRY(NetlinkSocket::open(workload, NETLINK_SOCK_DIAG));
  ServerPorts ports;
  for (const uint8_t protocol : {IPPROTO_TCP, IPPROTO_UDP}) {
    for (const Socket& socket : SHOAL_TRY(list_sockets(diag, protocol, kServerStates))) {
      const HostPort& local = socket.flow.local;
      if (!local.ip.is_loopback()) ports[{protocol, local.port}] |= local.ip.is_v6();
    }
  }
  return ports;
}

Status abort_connections(const NamespaceFd& workload, const std::vector<OpenFlow>& flows) {
  using namespace open_flows;
  const std::set<OpenFlow> wanted(flows.begin(), flows.end());
  NetlinkSocket diag = SHOAL_TRY(NetlinkSocket::open(workload, NETLINK_SOCK_DIAG));
  std::vector<Message> requests;
  for (const Socket& socket : SHOAL_TRY(list_sockets(diag, IPPROTO_TCP))) {
    if (!has_either_direction(wanted, socket.flow)) continue;
    const inet_diag_req_v2 header{.sdiag_family = socket.raw.idiag_family,
                                  .sdiag_protocol = IPPROTO_TCP,
                                  .id = socket.raw.id};
    requests.emplace_back(SOCK_DESTROY, 0, header);
  }
  for (const int error : diag.batch(requests)) {
    if (error != 0 && error != ENOENT) return errno_error(error, "abort a TCP connection");
  }
  return ok_status();
}

}  // namespace shoal::vxlan
