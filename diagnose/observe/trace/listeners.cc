#include "diagnose/observe/trace/listeners.h"

#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include <algorithm>

#include "vxlan/netlink/socket.h"

namespace shoal::diagnose {
namespace {

using agent::ListeningSocket;

// An IPv6 socket that is bound to an IPv4-mapped address receives only IPv4.
Ip socket_ip(const inet_diag_msg& socket, std::span<const uint32_t, 4> words) {
  in6_addr address{};
  std::memcpy(&address, words.data(), sizeof address);
  if (socket.idiag_family == AF_INET) return Ip::v4(ntohl(words[0]));
  if (IN6_IS_ADDR_V4MAPPED(&address)) return Ip::v4(ntohl(words[3]));
  return Ip::v6(std::to_array(address.s6_addr));
}

void add_listener(const nlmsghdr* message, bool udp, std::vector<ListeningSocket>& out) {
  if (message->nlmsg_len < NLMSG_LENGTH(sizeof(inet_diag_msg))) return;
  const auto& socket = *static_cast<const inet_diag_msg*>(nlmsg_data(message));
  const Ip address = socket_ip(socket, socket.id.idiag_src);
  if (address == Ip::v4(std::array<uint8_t, 4>{127, 0, 0, 11})) return;
  const auto v6_only =
      vxlan::Attributes::of<inet_diag_msg>(message).number<uint8_t>(INET_DIAG_SKV6ONLY);
  ListeningSocket& listener = out.emplace_back();
  listener.set_address(address.str());
  listener.set_port(ntohs(socket.id.idiag_sport));
  listener.set_udp(udp);
  listener.set_dual_stack(address.is_v6() && address.is_unspecified() && v6_only.value_or(0) == 0);
  if (udp) return;
  listener.set_queued(socket.idiag_rqueue);
  listener.set_backlog(socket.idiag_wqueue);
}

void add_waiting(const nlmsghdr* message, std::vector<WaitingConnection>& out) {
  constexpr size_t kMaxWaiting = 65536;
  if (message->nlmsg_len < NLMSG_LENGTH(sizeof(inet_diag_msg)) || out.size() == kMaxWaiting) return;
  const auto& socket = *static_cast<const inet_diag_msg*>(nlmsg_data(message));
  const bool outbound = socket.idiag_state == TCP_SYN_SENT;
  // A connection gets its inode in accept(). Until then, its time of the last sent data is that
  // of the handshake.
  if (!outbound && socket.idiag_inode != 0) return;
  tcp_info info{};
  nla_memcpy(&info, nlmsg_find_attr(const_cast<nlmsghdr*>(message), sizeof socket, INET_DIAG_INFO),
             sizeof info);
  out.push_back({outbound,
                 ntohs(socket.id.idiag_sport),
                 {socket_ip(socket, socket.id.idiag_dst), ntohs(socket.id.idiag_dport)},
                 info.tcpi_last_data_sent});
}

}  // namespace

Result<std::vector<WaitingConnection>> list_waiting_connections() {
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open_here(NETLINK_SOCK_DIAG));
  std::vector<WaitingConnection> out;
  for (const uint8_t family : {AF_INET, AF_INET6}) {
    inet_diag_req_v2 header{};
    header.sdiag_family = family;
    header.sdiag_protocol = IPPROTO_TCP;
    header.idiag_ext = 1U << (INET_DIAG_INFO - 1);
    header.idiag_states = 1U << TCP_SYN_SENT | 1U << TCP_ESTABLISHED | 1U << TCP_CLOSE_WAIT;
    vxlan::Message request(SOCK_DIAG_BY_FAMILY, 0, header);
    const size_t before = out.size();
    SHOAL_TRY(socket.dump(
        request, "list connections", [&](const nlmsghdr* message) { add_waiting(message, out); },
        [&] { out.resize(before); }));
  }
  return out;
}

Result<std::vector<ListeningSocket>> list_listeners(bool udp) {
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open_here(NETLINK_SOCK_DIAG));
  std::vector<ListeningSocket> out;
  for (const uint8_t family : {AF_INET, AF_INET6}) {
    inet_diag_req_v2 header{};
    header.sdiag_family = family;
    header.sdiag_protocol = udp ? IPPROTO_UDP : IPPROTO_TCP;
    // A UDP socket that is not connected has the state CLOSE.
    header.idiag_states = 1U << (udp ? TCP_CLOSE : TCP_LISTEN);
    vxlan::Message request(SOCK_DIAG_BY_FAMILY, 0, header);
    const size_t before = out.size();
    SHOAL_TRY(socket.dump(
        request, "list sockets", [&](const nlmsghdr* message) { add_listener(message, udp, out); },
        [&] { out.resize(before); }));
  }
  std::ranges::stable_sort(out, {}, &ListeningSocket::port);
  return out;
}

}  // namespace shoal::diagnose
