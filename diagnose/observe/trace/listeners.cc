#include "diagnose/observe/trace/listeners.h"

#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include <algorithm>

#include "diagnose/verdict/trace/subject.h"
#include "vxlan/netlink/socket.h"

namespace shoal::worker {
namespace {

using agent::ListeningSocket;

constexpr size_t kMaxNamedListeners = 12;

// An IPv6 socket that is bound to an IPv4-mapped address receives only IPv4.
Ip bound_address(const inet_diag_msg& socket) {
  in6_addr address{};
  std::memcpy(&address, socket.id.idiag_src, sizeof address);
  if (socket.idiag_family == AF_INET) return Ip::v4(ntohl(socket.id.idiag_src[0]));
  if (IN6_IS_ADDR_V4MAPPED(&address)) return Ip::v4(ntohl(socket.id.idiag_src[3]));
  return Ip::v6(std::to_array(address.s6_addr));
}

void add_listener(const nlmsghdr* message, bool udp, std::vector<ListeningSocket>& out) {
  if (message->nlmsg_len < NLMSG_LENGTH(sizeof(inet_diag_msg))) return;
  const auto& socket = *static_cast<const inet_diag_msg*>(nlmsg_data(message));
  const Ip address = bound_address(socket);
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

Ip listener_address(const ListeningSocket& socket) {
  const Result<Ip> address = Ip::parse(socket.address());
  return address ? *address : Ip();
}

std::string listener_text(const ListeningSocket& socket) {
  return HostPort{listener_address(socket), static_cast<uint16_t>(socket.port())}.str() +
         (socket.udp() ? "/udp" : "/tcp");
}

std::string listeners_text(std::span<const ListeningSocket> sockets) {
  std::vector<std::string> names;
  for (const ListeningSocket& socket : sockets) {
    std::string name = listener_text(socket);
    if (std::ranges::count(names, name) == 0) names.push_back(std::move(name));
    if (names.size() <= kMaxNamedListeners) continue;
    names.back() = "and others";
    break;
  }
  return comma_separated(names);
}

bool receives(const ListeningSocket& socket, const Ip& destination) {
  const Ip bound = listener_address(socket);
  return bound == destination || socket.dual_stack() ||
         (bound.is_unspecified() && bound.family() == destination.family());
}

}  // namespace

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

diagnose::Hop judge_listeners(std::span<const ListeningSocket> sockets, const HostPort& destination,
                              bool udp, const std::string& workload) {
  const std::string name = quote_input(workload);
  const std::string port = port_text(destination.port, udp);
  std::vector<ListeningSocket> on_port;
  const ListeningSocket* full = nullptr;
  for (const ListeningSocket& socket : sockets) {
    if (socket.port() != destination.port || socket.udp() != udp) continue;
    on_port.push_back(socket);
    if (!receives(socket, destination.ip)) continue;
    // The kernel queues one connection more than the backlog.
    if (socket.queued() <= socket.backlog()) {
      return diagnose::passed_hop("listener", name + " listens on " + listener_text(socket));
    }
    full = &socket;
  }
  const auto failed = [](diagnose::Finding finding) {
    return diagnose::failed_hop("listener", std::move(finding));
  };
  if (full != nullptr) {
    return failed(diagnose::error_finding(
        "accept-queue-full",
        {name + " listens on " + port + ", but does not accept its connections",
         "the program is stuck, paused or overloaded: check its logs, and restart or scale it",
         {std::to_string(full->queued()) + " connections wait on " + listener_text(*full) +
          ", whose backlog is " + std::to_string(full->backlog())}}));
  }
  if (on_port.empty()) {
    return failed(diagnose::error_finding(
        "nothing-listening",
        {"nothing listens on " + port + " in " + name,
         sockets.empty()
             ? "check the logs of " + name + ": its server has not started, or has exited"
             : "connect to a port that is open, or configure the program to listen on " + port,
         {sockets.empty() ? name + " has no listening socket"
                          : name + " listens on " + listeners_text(sockets)}}));
  }
  diagnose::FindingText text{
      name + " listens only on " + listeners_text(on_port) + ", not on " + destination.ip.str(),
      "configure the program to listen on " +
          HostPort{Ip::from_number(destination.ip.family(), 0), destination.port}.str(),
      {name + " listens on " + listeners_text(sockets)}};
  const auto on_loopback = [](const ListeningSocket& socket) {
    return listener_address(socket).is_loopback();
  };
  if (!destination.ip.is_loopback() && std::ranges::all_of(on_port, on_loopback)) {
    text.summary = name + " listens only on the loopback address " + listeners_text(on_port) +
                   ", which is not reachable from outside it";
    return failed(diagnose::error_finding("listening-on-loopback", std::move(text)));
  }
  return failed(diagnose::error_finding("nothing-listening", std::move(text)));
}

}  // namespace shoal::worker
