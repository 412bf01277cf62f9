#include "cli/client/services/socket_owner.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/runtime/socket_address.h"
#include "base/runtime/unique_fd.h"
#include "base/types/format.h"

namespace shoal::cli {
namespace {

// With this index, the lookup also finds a socket that is bound to the interface.
constexpr uint32_t kLoopbackInterface = 1;

Error owner_is_unknown() {
  return not_found("the client closed its socket before its user could be checked");
}

Error owner_lookup_error(int number) {
  if (number == ENOENT) return owner_is_unknown();
  return unavailable(format("cannot look up the client's user: {}", std::strerror(number)));
}

Result<inet_diag_msg> look_up_socket(const HostPort& source, const HostPort& destination) {
  struct {
    nlmsghdr header;
    inet_diag_req_v2 body;
  } request{};
  request.header.nlmsg_len = sizeof request;
  request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.header.nlmsg_flags = NLM_F_REQUEST;
  request.body.sdiag_family = source.ip.is_v4() ? AF_INET : AF_INET6;
  request.body.sdiag_protocol = IPPROTO_TCP;
  inet_diag_sockid& id = request.body.id;
  id.idiag_sport = htons(source.port);
  id.idiag_dport = htons(destination.port);
  std::memcpy(id.idiag_src, source.ip.bytes().data(), source.ip.bytes().size());
  std::memcpy(id.idiag_dst, destination.ip.bytes().data(), destination.ip.bytes().size());
  id.idiag_if = kLoopbackInterface;
  std::ranges::fill(id.idiag_cookie, INET_DIAG_NOCOOKIE);

  struct {
    nlmsghdr header;
    union {
      inet_diag_msg socket;
      nlmsgerr failure;
    };
  } reply{};
  // The kernel queues its reply during send(). recv() drops the attributes that follow.
  const UniqueFd diag(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  if (!diag.valid() || send(diag.get(), &request, sizeof request, 0) < 0 ||
      recv(diag.get(), &reply, sizeof reply, MSG_DONTWAIT) < 0) {
    return owner_lookup_error(errno);
  }
  if (reply.header.nlmsg_type == NLMSG_ERROR) return owner_lookup_error(-reply.failure.error);
  return reply.socket;
}

}  // namespace

Result<uid_t> owner_of_peer(int connection) {
  SocketAddress own{.size = sizeof(sockaddr_in6)};
  SocketAddress peer = own;
  const auto is_connected = [&] { return getpeername(connection, peer.get(), &peer.size) == 0; };
  if (getsockname(connection, own.get(), &own.size) != 0 || !is_connected()) {
    return owner_is_unknown();
  }
  const inet_diag_msg found = SHOAL_TRY(look_up_socket(peer.host_port(), own.host_port()));
  // Without such a connection, the kernel returns a listener on the client's port. After a reset,
  // another client may have taken that port.
  if (found.id.idiag_dport == 0 || !is_connected()) return owner_is_unknown();
  // A closed socket has no inode, and most show root as their owner.
  if (found.idiag_inode == 0 && found.idiag_uid == 0) return owner_is_unknown();
  return found.idiag_uid;
}

}  // namespace shoal::cli
