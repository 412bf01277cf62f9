#include "diagnose/observe/ports/listeners.h"

#include <linux/filter.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "diagnose/observe/ports/datagram.h"
#include "vxlan/netlink/errno_error.h"

namespace shoal::diagnose {
namespace {

// Room for the probes of 50 nodes that all search for the size of an MTU black hole.
constexpr int kReceiveBuffer = 4 << 20;
// The largest IPv4 header, the UDP header and the probe's fields fit in here.
constexpr uint32_t kCapturedBytes = 128;
// A flood of packets with the nonce must not keep a call busy.
constexpr size_t kMaxCollected = 8192;

// By sender and kind.
using Arrivals = std::map<std::pair<uint32_t, uint8_t>, agent::CollectProbesResponse::Arrival>;

Result<UniqueFd> open_raw_socket(int family, uint64_t nonce) {
  UniqueFd fd(socket(family, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_UDP));
  if (!fd.valid()) return vxlan::errno_error(errno, "open a raw socket");
  constexpr uint32_t kNonceAt = kUdpHeaderBytes + kPortProbeMarker.size();
  // Register X is the offset of the UDP header. A raw IPv6 socket does not see the IP header.
  const sock_filter skip_v4 = BPF_STMT(BPF_LDX | BPF_B | BPF_MSH, 0);
  const sock_filter skip_v6 = BPF_STMT(BPF_LDX | BPF_W | BPF_IMM, 0);
  sock_filter code[] = {
      family == AF_INET ? skip_v4 : skip_v6,
      BPF_STMT(BPF_LD | BPF_W | BPF_IND, kNonceAt),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, static_cast<uint32_t>(nonce >> 32), 0, 3),
      BPF_STMT(BPF_LD | BPF_W | BPF_IND, kNonceAt + 4),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, static_cast<uint32_t>(nonce), 0, 1),
      BPF_STMT(BPF_RET | BPF_K, kCapturedBytes),
      BPF_STMT(BPF_RET | BPF_K, 0)};
  const sock_fprog program{std::size(code), code};
  if (setsockopt(fd.get(), SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) != 0) {
    return vxlan::errno_error(errno, "attach a filter to a raw socket");
  }
  for (const int option : {SO_RCVBUFFORCE, SO_RCVBUF}) {
    if (setsockopt(fd.get(), SOL_SOCKET, option, &kReceiveBuffer, sizeof(int)) == 0) break;
  }
  return fd;
}

void read_arrivals(const UniqueFd& fd, bool has_ip_header, uint64_t nonce, Arrivals& out) {
  std::array<uint8_t, kCapturedBytes> buffer{};
  for (size_t count = 0; fd.valid() && count < kMaxCollected; ++count) {
    const ssize_t size = recv(fd.get(), buffer.data(), buffer.size(), 0);
    if (size < 0) return;
    const size_t udp_at = has_ip_header ? size_t{buffer[0] & 0x0fU} * 4 : 0;
    if (static_cast<size_t>(size) < udp_at + kUdpHeaderBytes) continue;
    const ByteView udp = ByteView(buffer).first(static_cast<size_t>(size)).subspan(udp_at);
    const auto probe = ProbeDatagram::decode(udp.subspan(kUdpHeaderBytes));
    // Any packet can arrive between the creation of the socket and of its filter.
    if (!probe || probe->nonce != nonce || !agent::ProbeKind_IsValid(probe->kind)) continue;
    if (probe->port != ByteReader(udp.subspan(2)).u16()) continue;
    auto& arrival = out[{probe->sender, probe->kind}];
    arrival.set_largest(std::max<uint32_t>(arrival.largest(), probe->size));
    if (probe->size == small_probe_size(has_ip_header)) arrival.set_small(arrival.small() + 1);
  }
}

}  // namespace

Result<bool> ProbeListeners::listen(uint64_t nonce, Instant now) {
  const std::lock_guard lock(mutex_);
  if (listeners_.contains(nonce)) return false;
  if (listeners_.size() >= kMaxListeners) {
    return resource_exhausted("too many port checks are running: try again");
  }
  Listener listener;
  listener.v4 = SHOAL_TRY(open_raw_socket(AF_INET, nonce));
  if (auto v6 = open_raw_socket(AF_INET6, nonce)) {
    listener.v6 = std::move(*v6);
  } else if (v6.error().code != ErrorClass::kUnimplemented) {
    return v6.error();
  }
  listener.until = now + kLifetime;
  listeners_.emplace(nonce, std::move(listener));
  return !std::exchange(expiring_, true);
}

Result<agent::CollectProbesResponse> ProbeListeners::collect(
    const agent::CollectProbesRequest& request) {
  const std::lock_guard lock(mutex_);
  const auto found = listeners_.find(request.nonce());
  if (found == listeners_.end()) return not_found("this node does not listen for these probes");
  Arrivals arrivals;
  read_arrivals(found->second.v4, true, request.nonce(), arrivals);
  read_arrivals(found->second.v6, false, request.nonce(), arrivals);
  if (request.last()) listeners_.erase(found);
  agent::CollectProbesResponse response;
  response.set_counts(true);
  for (auto& [key, arrival] : arrivals) {
    arrival.set_sender(key.first);
    arrival.set_kind(static_cast<agent::ProbeKind>(key.second));
    *response.add_arrivals() = std::move(arrival);
  }
  return response;
}

bool ProbeListeners::expire(Instant now) {
  const std::lock_guard lock(mutex_);
  std::erase_if(listeners_, [now](const auto& each) { return each.second.until <= now; });
  expiring_ = !listeners_.empty();
  return expiring_;
}

}  // namespace shoal::diagnose
