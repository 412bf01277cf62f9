#include "worker/overlay/attach/path_mtu.h"

#include <linux/filter.h>
#include <linux/icmpv6.h>
#include <netinet/in.h>
#include <netinet/ip_icmp.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <utility>

#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"
#include "vxlan/crypt/udp.h"
#include "vxlan/netlink/errno_error.h"

namespace shoal::worker {
namespace {

constexpr size_t kLargest = 65'535;
constexpr size_t kHeaderV4 = 20;
constexpr size_t kHeaderV6 = 40;
constexpr uint16_t kDiscard = 9;  // for a route any port will do
// Routes that one look reads again, at two system calls each.
constexpr size_t kRoutesPerLook = 32;

// An echo request or answer, without what follows.
struct EchoHeader {
  uint8_t type = 0;
  uint8_t code = 0;
  uint16_t checksum = 0;
  uint32_t number = 0;
  uint64_t mark = 0;
};

uint16_t checksum_of(const std::vector<uint8_t>& bytes, size_t size) {
  uint32_t sum = 0;
  for (size_t i = 0; i < size; ++i) sum += i % 2 == 0 ? bytes[i] << 8 : bytes[i];
  while (sum >> 16 != 0) sum = (sum & 0xffff) + (sum >> 16);
  return htons(static_cast<uint16_t>(~sum));
}

// Whole packets, whatever the kernel believes that the path carries; and only answers to them, as
// others' would leave no room.
Status use_for_echoes(int fd, bool v4, uint64_t mark) {
  const int probe = v4 ? int{IP_PMTUDISC_PROBE} : int{IPV6_PMTUDISC_PROBE};
  std::array<uint32_t, 2> words;
  std::memcpy(words.data(), &mark, sizeof mark);
  const auto at = static_cast<uint32_t>((v4 ? kHeaderV4 : 0) + offsetof(EchoHeader, mark));
  sock_filter code[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, at),
                        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ntohl(words[0]), 0, 3),
                        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, at + 4),
                        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ntohl(words[1]), 0, 1),
                        BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
                        BPF_STMT(BPF_RET | BPF_K, 0)};
  const sock_fprog program{std::size(code), code};
  const bool done =
      setsockopt(fd, v4 ? int{IPPROTO_IP} : int{IPPROTO_IPV6},
                 v4 ? IP_MTU_DISCOVER : IPV6_MTU_DISCOVER, &probe, sizeof probe) == 0 &&
      setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) == 0;
  return done ? ok_status() : vxlan::errno_error(errno, "enable path MTU discovery");
}

}  // namespace

Status PathMtu::open(const Ip& local) {
  if (routes_.valid() && local_ == local) return ok_status();
  const bool v4 = local.is_v4();
  const int family = v4 ? AF_INET : AF_INET6;
  const int icmp = v4 ? int{IPPROTO_ICMP} : int{IPPROTO_ICMPV6};
  SHOAL_TRY(vxlan::run_in_namespace(space_, [&]() -> Status {
    routes_ = UniqueFd(socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    echoes_ = UniqueFd(socket(family, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, icmp));
    return routes_.valid() && echoes_.valid() ? ok_status()
                                              : vxlan::errno_error(errno, "open a socket");
  }));
  vxlan::SocketAddress address = vxlan::SocketAddress::of({local, 0});
  for (const UniqueFd* socket : {&routes_, &echoes_}) {
    if (bind(socket->get(), address.get(), address.size) == 0) continue;
    const Error why = vxlan::errno_error(errno, "send from " + local.str());
    routes_ = UniqueFd();
    return why;
  }
  SystemRng rng;
  mark_ = rng.next();
  const Status ready = use_for_echoes(echoes_.get(), v4, mark_);
  if (!ready) routes_ = UniqueFd();
  SHOAL_TRY(ready);
  room_.resize(kLargest);
  search_ = PathSearch();
  reported_.clear();
  local_ = local;
  return ok_status();
}

// 0: there is no route.
uint32_t PathMtu::ask_kernel(const Ip& host) const {
  vxlan::SocketAddress address = vxlan::SocketAddress::of({host, kDiscard});
  if (connect(routes_.get(), address.get(), address.size) != 0) return 0;
  int mtu = 0;
  socklen_t size = sizeof mtu;
  const bool v4 = host.is_v4();
  const int asked = getsockopt(routes_.get(), v4 ? IPPROTO_IP : IPPROTO_IPV6,
                               v4 ? IP_MTU : IPV6_MTU, &mtu, &size);
  return asked == 0 && mtu > 0 ? static_cast<uint32_t>(mtu) : 0;
}

void PathMtu::take_answers() {
  // Of IPv4 the kernel hands over the packet, of IPv6 what follows its header.
  const size_t before = local_.is_v4() ? kHeaderV4 : 0;
  for (;;) {
    vxlan::SocketAddress from;
    from.size = sizeof from.storage;
    const ssize_t got =
        recvfrom(echoes_.get(), room_.data(), room_.size(), 0, from.get(), &from.size);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (got < 0) continue;  // what a router said of a request, which the kernel took note of
    const auto size = static_cast<size_t>(got);
    search_.answered(from.host_port().ip,
                     static_cast<uint32_t>(size - before + (before != 0 ? kHeaderV4 : kHeaderV6)));
  }
}

void PathMtu::send(const PathSearch::Echo& echo) {
  const bool v4 = local_.is_v4();
  const size_t size = std::min<size_t>(echo.size, kLargest) - (v4 ? kHeaderV4 : kHeaderV6);
  std::fill_n(room_.begin(), size, 0);
  EchoHeader header;
  header.type = v4 ? ICMP_ECHO : ICMPV6_ECHO_REQUEST;
  header.mark = mark_;
  std::memcpy(room_.data(), &header, sizeof header);
  if (v4) {  // of IPv6 the kernel makes it
    header.checksum = checksum_of(room_, size);
    std::memcpy(room_.data(), &header, sizeof header);
  }
  vxlan::SocketAddress to = vxlan::SocketAddress::of({echo.host, 0});
  // The first error may be about an earlier one. What is not sent is not answered.
  for (int i = 0; i < 2; ++i) {
    if (sendto(echoes_.get(), room_.data(), size, MSG_DONTWAIT, to.get(), to.size) >= 0) return;
  }
}

// Reads the routes to new hosts and to a slice of the others. Hosts usually share their routes, so
// one that changed is a reason to read them all.
void PathMtu::update_reported(const std::set<Ip>& hosts) {
  std::erase_if(reported_, [&](const auto& path) { return !hosts.contains(path.first); });
  const auto changed = [this](const Ip& host) {
    const uint32_t mtu = host.family() == local_.family() ? ask_kernel(host) : 0;
    if (mtu == 0) return reported_.erase(host) != 0;
    return std::exchange(reported_.try_emplace(host, mtu).first->second, mtu) != mtu;
  };
  const size_t first = next_route_ < hosts.size() ? next_route_ : 0;
  next_route_ = first + kRoutesPerLook;
  bool read_all = false;
  size_t position = 0;
  for (const Ip& host : hosts) {
    const bool due = position >= first && position < next_route_;
    ++position;
    if ((due || !reported_.contains(host)) && changed(host)) read_all = true;
  }
  if (!read_all) return;
  for (const Ip& host : hosts) changed(host);
}

Status PathMtu::look(const Ip& local, const std::set<Ip>& hosts) {
  SHOAL_TRY(open(local));
  update_reported(hosts);
  std::map<Ip, uint32_t> said = reported_;
  take_answers();
  for (const PathSearch::Echo& echo : search_.round(said)) send(echo);
  for (const auto& [host, mtu] : search_.found()) said[host] = std::min(said[host], mtu);
  for (const auto& [host, mtu] : said) {
    const auto before = known_.find(host);
    if (before == known_.end() || before->second == mtu) continue;
    log::info("data_plane", "path MTU changed address={} old={} new={}", host.str(), before->second,
              mtu);
  }
  known_ = std::move(said);
  return ok_status();
}

}  // namespace shoal::worker
