#include "diagnose/observe/host/probes.h"

#include <net/if.h>
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <netinet/ip_icmp.h>
#include <poll.h>
#include <sys/socket.h>
// This header needs struct timespec.
#include <linux/errqueue.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <set>

#include "base/codec/bytes.h"
#include "base/runtime/socket_address.h"
#include "base/runtime/system_ports.h"
#include "base/runtime/unique_fd.h"
#include "base/types/number.h"

namespace shoal::diagnose::host_check {
namespace {

// An ICMP error takes one round trip.
constexpr std::chrono::milliseconds kUdpWait{400};
constexpr std::chrono::milliseconds kEchoRound{250};
constexpr std::chrono::milliseconds kConnectRetry{100};
// Random loss must not take all large requests of three rounds.
constexpr int kLargeEchoesPerRound = 4;
constexpr std::chrono::milliseconds kDnsRetry{400};
constexpr uint32_t kSmallEcho = 84;  // the size that ping uses
constexpr uint32_t kLargestEcho = 65'535;
// Each round narrows the range by this factor, so four rounds find any usual MTU exactly.
constexpr uint32_t kEchoSteps = 10;
constexpr size_t kDnsHeaderSize = 12;
// RFC 4443, section 3.1: the codes for a failed source policy and for a reject route.
constexpr uint8_t kPolicyFailed6 = 5;
constexpr uint8_t kRejectRoute6 = 6;

Moment steady_now() { return std::chrono::steady_clock::now(); }
int ip_level(const Ip& ip) { return ip.is_v4() ? int{IPPROTO_IP} : int{IPPROTO_IPV6}; }

std::string errno_text(int error) {
  std::array<char, 128> buffer{};
  return strerror_r(error, buffer.data(), buffer.size());
}

// It looks once even after the deadline, so a thread that was kept waiting still sees the answer.
bool wait_for(const UniqueFd& fd, short events, Moment deadline) {
  while (true) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - steady_now());
    pollfd entry{fd.get(), events, 0};
    const int ready = poll(&entry, 1, static_cast<int>(std::max<int64_t>(left.count(), 0)));
    if (ready >= 0 || errno != EINTR) return ready > 0;
  }
}

struct Connection {
  UniqueFd fd;
  int error = 0;
};

// The socket does not block, and queues the ICMP errors that it receives if `icmp_errors` is set.
Connection connect_to(const HostPort& address, int type, int protocol = 0, bool icmp_errors = false,
                      uint32_t scope = 0) {
  const bool v4 = address.ip.is_v4();
  UniqueFd fd(socket(v4 ? AF_INET : AF_INET6, type | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol));
  if (!fd.valid()) return {UniqueFd(), errno};
  const int on = icmp_errors ? 1 : 0;
  setsockopt(fd.get(), ip_level(address.ip), v4 ? IP_RECVERR : IPV6_RECVERR, &on, sizeof on);
  SocketAddress to = SocketAddress::of(address);
  if (!v4) to.storage.sin6_scope_id = scope;
  const int error = connect(fd.get(), to.get(), to.size) == 0 ? 0 : errno;
  return {std::move(fd), error};
}

// Starts another connection now and then, and returns the first that has an outcome.
Connection connect_despite_loss(const HostPort& address, Moment deadline) {
  std::vector<Connection> attempts;
  while (true) {
    attempts.push_back(connect_to(address, SOCK_STREAM, 0, true));
    if (attempts.back().error != EINPROGRESS) return std::move(attempts.back());
    wait_for(attempts.back().fd, POLLOUT, std::min(deadline, steady_now() + kConnectRetry));
    for (Connection& each : attempts) {
      if (wait_for(each.fd, POLLOUT, steady_now())) return std::move(each);
    }
    if (steady_now() >= deadline) return std::move(attempts.front());
  }
}

int pending_error(const UniqueFd& fd) {
  int error = 0;
  socklen_t size = sizeof error;
  return getsockopt(fd.get(), SOL_SOCKET, SO_ERROR, &error, &size) == 0 ? error : errno;
}

// errno does not tell a firewall's ICMP error from a missing host or a closed TCP port.
bool read_icmp_error(const UniqueFd& fd, PortFacts& out) {
  alignas(cmsghdr) std::array<char, 256> control{};
  msghdr message{};
  message.msg_control = control.data();
  message.msg_controllen = control.size();
  if (recvmsg(fd.get(), &message, MSG_ERRQUEUE) < 0) return false;
  const cmsghdr* header = CMSG_FIRSTHDR(&message);
  if (header == nullptr || header->cmsg_len < CMSG_LEN(sizeof(sock_extended_err))) return false;
  sock_extended_err error{};
  std::memcpy(&error, CMSG_DATA(header), sizeof error);
  const bool v4 = error.ee_origin == SO_EE_ORIGIN_ICMP && error.ee_type == ICMP_DEST_UNREACH;
  const bool v6 = error.ee_origin == SO_EE_ORIGIN_ICMP6 && error.ee_type == ICMP6_DST_UNREACH;
  const uint8_t code = error.ee_code;
  if ((v4 && code == ICMP_PORT_UNREACH) || (v6 && code == ICMP6_DST_UNREACH_NOPORT)) {
    out.reaction = Reaction::kPortUnreachable;
    out.detail = "ICMP port unreachable";
    return true;
  }
  if ((v4 && (code == ICMP_NET_ANO || code == ICMP_HOST_ANO || code == ICMP_PKT_FILTERED)) ||
      (v6 &&
       (code == ICMP6_DST_UNREACH_ADMIN || code == kPolicyFailed6 || code == kRejectRoute6))) {
    out.reaction = Reaction::kProhibited;
    out.detail = "ICMP administratively prohibited";
    return true;
  }
  return false;
}

// EINVAL and EACCES come from routes of the types blackhole and prohibit.
bool means_no_route(int error) {
  return error == ENETUNREACH || error == EHOSTUNREACH || error == EHOSTDOWN || error == EINVAL ||
         error == EACCES || error == EAFNOSUPPORT || error == EADDRNOTAVAIL;
}

void classify(const UniqueFd& fd, int error, PortFacts& out) {
  if (read_icmp_error(fd, out)) return;
  out.detail = errno_text(error);
  if (error == ECONNREFUSED || error == ECONNRESET) {
    out.reaction = out.tcp ? Reaction::kReset : Reaction::kPortUnreachable;
  } else if (error == EPERM) {
    out.reaction = Reaction::kProhibited;
  } else {
    out.reaction = means_no_route(error) ? Reaction::kNoRoute : Reaction::kLocalFailure;
  }
}

uint32_t kernel_path_mtu(const Ip& ip) {
  // Connecting a UDP socket sends nothing.
  const Connection route = connect_to({ip, kDefaultClusterPort}, SOCK_DGRAM);
  int mtu = 0;
  socklen_t size = sizeof mtu;
  getsockopt(route.fd.get(), ip_level(ip), ip.is_v4() ? IP_MTU : IPV6_MTU, &mtu, &size);
  return std::min(static_cast<uint32_t>(mtu), kLargestEcho);
}

// Sizes are those of whole IP packets. A request carries its size as its sequence number.
class EchoSocket {
 public:
  explicit EchoSocket(const Ip& ip)
      : v4_(ip.is_v4()),
        socket_(connect_to({ip, 0}, SOCK_RAW, v4_ ? int{IPPROTO_ICMP} : int{IPPROTO_ICMPV6})) {
    static_assert(IP_PMTUDISC_DO == IPV6_PMTUDISC_DO);
    const int mode = IP_PMTUDISC_DO;
    setsockopt(socket_.fd.get(), ip_level(ip), v4_ ? IP_MTU_DISCOVER : IPV6_MTU_DISCOVER, &mode,
               sizeof mode);
    SystemRng().fill(mark_);
  }

  bool usable() const { return socket_.error == 0; }

  void send(uint32_t size) const {
    Bytes packet(size - (v4_ ? 20 : 40));
    packet[0] = v4_ ? ICMP_ECHO : ICMP6_ECHO_REQUEST;
    packet[6] = static_cast<uint8_t>(size >> 8);
    packet[7] = static_cast<uint8_t>(size);
    std::ranges::copy(mark_, packet.begin() + kMarkOffset);
    // Stateful firewalls tell echo exchanges apart by their identifier.
    std::copy_n(mark_.begin(), 2, packet.begin() + 4);
    if (v4_) {  // The kernel computes the checksum of ICMPv6.
      uint32_t sum = 0;
      for (size_t i = 0; i < kEchoPrefix; i += 2) sum += packet[i] * 256U + packet[i + 1];
      while (sum > 0xffff) sum = (sum & 0xffff) + (sum >> 16);
      packet[2] = static_cast<uint8_t>(~sum >> 8);
      packet[3] = static_cast<uint8_t>(~sum);
    }
    pending_error(socket_.fd);  // An earlier ICMP error would fail this call.
    ::send(socket_.fd.get(), packet.data(), packet.size(), 0);
  }

  // Returns the size of the next request that is answered, or nothing at the deadline.
  std::optional<uint32_t> receive(Moment deadline) const {
    // Other ICMP packets from the host arrive here too, and must not prolong the wait.
    for (int late = 0; late < kMaxLateReads && wait_for(socket_.fd, POLLIN, deadline);) {
      if (steady_now() >= deadline) ++late;
      std::array<uint8_t, 128> packet{};
      if (recv(socket_.fd.get(), packet.data(), packet.size(), 0) < 0) continue;
      // IPv4 delivers the IP header too.
      const uint8_t* icmp = packet.data() + (v4_ ? (packet[0] & 0xf) * 4 : 0);
      if (icmp[0] == (v4_ ? ICMP_ECHOREPLY : ICMP6_ECHO_REPLY) &&
          std::equal(mark_.begin(), mark_.end(), icmp + kMarkOffset)) {
        return icmp[6] * 256U + icmp[7];
      }
    }
    return std::nullopt;
  }

 private:
  static constexpr ptrdiff_t kMarkOffset = 8;
  static constexpr size_t kEchoPrefix = 16;  // The rest of a request is zero.
  static constexpr int kMaxLateReads = 64;

  const bool v4_;
  const Connection socket_;
  std::array<uint8_t, 8> mark_{};
};

// The first query asks for the root's name servers without recursion. Some servers ignore such a
// query, so the second asks for a name under .invalid, which RFC 6761 lets a server deny by itself.
Bytes liveness_query(uint16_t id, bool recursive) {
  ByteWriter out;
  out.u16(id);
  out.u16(recursive ? 0x0100 : 0);
  out.u16(1);
  for (int section = 0; section < 3; ++section) out.u16(0);
  if (recursive) out.raw(as_bytes(std::string_view("\5shoal\7invalid")));
  out.u8(0);
  out.u16(recursive ? 1 : 2);  // A or NS
  out.u16(1);                  // IN
  return out.take();
}

uint32_t scope_of(const std::string& zone) {
  const uint32_t index = zone.empty() ? 0 : if_nametoindex(zone.c_str());
  return index != 0 ? index : leading_number<uint32_t>(zone).value_or(0);
}

}  // namespace

PortFacts probe_tcp(const HostPort& address, Moment deadline) {
  PortFacts out{address.port, true};
  const Connection connection = connect_despite_loss(address, deadline);
  int error = connection.error;
  if (error == EINPROGRESS) {
    if (!wait_for(connection.fd, POLLOUT, deadline)) return out;
    // An ICMP error that arrives during connect() is queued, but does not end the attempt.
    if (read_icmp_error(connection.fd, out)) return out;
    error = pending_error(connection.fd);
    sockaddr_storage peer{};
    socklen_t size = sizeof peer;
    const auto fd = connection.fd.get();
    if (error == 0 && getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) != 0) {
      error = EHOSTUNREACH;
    }
  }
  if (error == 0) {
    out.reaction = Reaction::kAccepted;
  } else {
    classify(connection.fd, error, out);
  }
  return out;
}

PortFacts probe_udp(const HostPort& address, Moment deadline) {
  PortFacts out{address.port, false};
  const Connection connection = connect_to(address, SOCK_DGRAM, 0, true);
  int error = connection.error;
  // Every service discards these zeros. As VXLAN they name no network, so the manager's filter for
  // non-members lets them reach its other firewalls.
  const std::array<uint8_t, 16> zeros{};
  if (error == 0 && send(connection.fd.get(), zeros.data(), zeros.size(), 0) < 0) error = errno;
  if (error == 0 && wait_for(connection.fd, 0, std::min(deadline, steady_now() + kUdpWait))) {
    error = pending_error(connection.fd);
  }
  if (error != 0) classify(connection.fd, error, out);
  return out;
}

EchoFacts probe_path_mtu(const Ip& address, Moment deadline) {
  EchoFacts out;
  const EchoSocket echoes(address);
  std::set<uint32_t> tried;
  while (echoes.usable() && steady_now() < deadline) {
    // A router's ICMP error lowers this value.
    out.mtu = kernel_path_mtu(address);
    if (out.mtu <= kSmallEcho || out.largest >= out.mtu) break;
    // The large request goes first, so that a rate limit does not look like a size limit.
    for (int i = 0; i < kLargeEchoesPerRound; ++i) echoes.send(out.mtu);
    tried.insert(out.mtu);
    const uint32_t gap = *tried.upper_bound(out.largest) - out.largest;
    for (uint32_t step = kEchoSteps - 1; out.largest != 0 && step > 0; --step) {
      const uint32_t size = out.largest + gap * step / kEchoSteps;
      if (size > out.largest && tried.insert(size).second) echoes.send(size);
    }
    echoes.send(kSmallEcho);
    const Moment end = std::min(deadline, steady_now() + kEchoRound);
    for (uint32_t count = 0; count < 4 * kEchoSteps && out.largest < out.mtu; ++count) {
      const std::optional<uint32_t> size = echoes.receive(end);
      if (!size) break;
      if (*size == kSmallEcho) ++out.small_answers;
      out.largest = std::clamp(*size, out.largest, out.mtu);
    }
  }
  return out;
}

UpstreamFacts probe_upstream(const worker::dns::UpstreamAddress& upstream, Moment deadline) {
  UpstreamFacts out{ZonedIp(upstream.socket.ip, upstream.zone).str()};
  const Connection connection =
      connect_to(upstream.socket, SOCK_DGRAM, 0, false, scope_of(upstream.zone));
  int error = connection.error;
  out.no_route = error == ENETUNREACH || error == EAFNOSUPPORT || error == EADDRNOTAVAIL;
  const auto id = static_cast<uint16_t>(SystemRng().next());
  int queries = 0;
  while (error == 0 && (queries == 0 || steady_now() < deadline)) {
    const Bytes query = liveness_query(id, queries++ > 0);
    if (send(connection.fd.get(), query.data(), query.size(), 0) < 0) error = errno;
    const Moment retry = std::min(deadline, steady_now() + kDnsRetry);
    while (error == 0 && wait_for(connection.fd, POLLIN, retry)) {
      std::array<uint8_t, kDnsHeaderSize> header{};
      const ssize_t size = recv(connection.fd.get(), header.data(), header.size(), 0);
      if (size < 0 && errno != EAGAIN) error = errno;
      const bool response = size == kDnsHeaderSize && (header[2] & 0x80) != 0;
      out.answered = response && header[0] * 256 + header[1] == id;
      if (out.answered) return out;
      if (steady_now() >= retry) break;
    }
  }
  out.failure = error == 0 ? "no answer to " + std::to_string(queries) + " queries over UDP"
                           : errno_text(error);
  return out;
}

}  // namespace shoal::diagnose::host_check
