#include "vxlan/crypt/udp.h"

#include <linux/filter.h>
#include <linux/sockios.h>
#include <netinet/udp.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "vxlan/netlink/errno_error.h"

namespace shoal::vxlan {
namespace {

// Room for what arrives while a lane is busy with a burst: some 60 super-frames.
constexpr int kSocketBuffer = 8 << 20;

Status set_option(int fd, int level, int name, int value, const char* what) {
  if (setsockopt(fd, level, name, &value, sizeof value) == 0) return ok_status();
  return errno_error(errno, what);
}

// The socket of number (first byte & 0x7f) % count: the lane, in a record.
Status steer_by_lane(int fd, size_t count) {
  sock_filter code[] = {BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 0),
                        BPF_STMT(BPF_ALU | BPF_AND | BPF_K, 0x7f),
                        BPF_STMT(BPF_ALU | BPF_MOD | BPF_K, static_cast<uint32_t>(count)),
                        BPF_STMT(BPF_RET | BPF_A, 0)};
  const sock_fprog program{std::size(code), code};
  if (setsockopt(fd, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, &program, sizeof program) == 0) {
    return ok_status();
  }
  return errno_error(errno, "set SO_ATTACH_REUSEPORT_CBPF on the tunnel socket");
}

Result<UniqueFd> open_socket(SocketAddress& local, bool first) {
  const int family = local.get()->sa_family;
  UniqueFd fd(socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (!fd.valid()) return errno_error(errno, "open a UDP socket");
  if (family == AF_INET6) {
    SHOAL_TRY(set_option(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, 1, "set IPV6_V6ONLY"));
  }
  // The first shares only afterwards: so it is refused where another process has the port.
  const auto share = [&] {
    return set_option(fd.get(), SOL_SOCKET, SO_REUSEPORT, 1,
                      "set SO_REUSEPORT on the tunnel socket");
  };
  if (!first) SHOAL_TRY(share());
  SHOAL_TRY(set_option(fd.get(), IPPROTO_UDP, UDP_GRO, 1, "enable UDP GRO on the tunnel socket"));
  for (const int buffer : {SO_RCVBUFFORCE, SO_SNDBUFFORCE}) {
    SHOAL_TRY(set_option(fd.get(), SOL_SOCKET, buffer, kSocketBuffer, "enlarge a socket buffer"));
  }
  if (bind(fd.get(), local.get(), local.size) != 0) {
    return errno_error(errno, "listen on " + local.host_port().str() + "/udp");
  }
  if (first) SHOAL_TRY(share());
  // The port that the system chose is that of the others too.
  getsockname(fd.get(), local.get(), &local.size);
  return fd;
}

}  // namespace

Result<std::vector<UniqueFd>> open_tunnel_port(const NamespaceFd& space, const HostPort& local,
                                               size_t count) {
  std::vector<UniqueFd> sockets;
  SocketAddress address = SocketAddress::of(local);
  const Status opened = run_in_namespace(space, [&]() -> Status {
    for (size_t i = 0; i < count; ++i) sockets.push_back(SHOAL_TRY(open_socket(address, i == 0)));
    return count == 1 ? ok_status() : steer_by_lane(sockets.back().get(), count);
  });
  if (!opened) return opened.error();
  return sockets;
}

bool is_congested(int socket) {
  // This takes 4 ms at 1 Gbit/s, and 40 ms at 100 Mbit/s.
  constexpr int kMaxQueued = 512 << 10;
  int queued = 0;
  return ioctl(socket, SIOCOUTQ, &queued) == 0 && queued > kMaxQueued;
}

uint8_t* SendBatch::add(SocketAddress& to, size_t size) {
  if (used_ + size > kRoom) send();
  Message* last = count_ == 0 ? nullptr : &messages_[count_ - 1];
  const bool joins = last != nullptr && segmentation_ && !last->full &&
                     headers_[count_ - 1].msg_hdr.msg_name == to.get() && size <= last->record &&
                     last->count < kMaxSegments && last->part.iov_len + size <= kMaxDatagram;
  if (!joins) {
    if (count_ == kMaxMessages) send();
    last = &messages_[count_];
    last->to = &to;
    last->part = {&room_[used_], 0};
    last->record = size;
    last->count = 0;
    headers_[count_++].msg_hdr = {to.get(), to.size, &last->part, 1, nullptr, 0, 0};
  }
  last->part.iov_len += size;
  last->full = size < last->record;
  ++last->count;
  used_ += size;
  return &room_[used_ - size];
}

void SendBatch::divert() {
  size_t kept = 0;
  for (size_t i = 0; i < count_; ++i) {
    const Message& message = messages_[i];
    const ByteView records(static_cast<uint8_t*>(message.part.iov_base), message.part.iov_len);
    const Diversion::Outcome outcome = diversion_->divert(*message.to, records, message.record);
    if (outcome == Diversion::Outcome::kDropped) ++refused_;
    if (outcome != Diversion::Outcome::kNotDiverted) continue;
    messages_[kept] = message;
    headers_[kept] = headers_[i];
    headers_[kept].msg_hdr.msg_iov = &messages_[kept].part;
    ++kept;
  }
  count_ = kept;
}

void SendBatch::send() {
  if (diversion_ != nullptr) divert();
  // A record by itself is a request or an answer that somebody waits for: the shortest call.
  if (count_ == 1 && messages_[0].count == 1) {
    send_apart(0);
  } else {
    send_together();
  }
  count_ = 0;
  used_ = 0;
}

void SendBatch::send_together() {
  for (size_t i = 0; i < count_; ++i) {
    Message& message = messages_[i];
    if (message.count < 2) continue;
    msghdr& header = headers_[i].msg_hdr;
    header.msg_control = message.control.data();
    header.msg_controllen = message.control.size();
    cmsghdr* const control = CMSG_FIRSTHDR(&header);
    control->cmsg_level = IPPROTO_UDP;
    control->cmsg_type = UDP_SEGMENT;
    control->cmsg_len = CMSG_LEN(sizeof(uint16_t));
    const auto record = static_cast<uint16_t>(message.record);
    std::memcpy(CMSG_DATA(control), &record, sizeof record);
  }
  for (size_t sent = 0; sent < count_;) {
    const int done =
        sendmmsg(socket_, &headers_[sent], static_cast<unsigned>(count_ - sent), MSG_NOSIGNAL);
    if (done > 0) {
      sent += static_cast<size_t>(done);
    } else if ((errno == EMSGSIZE || errno == EINVAL) && messages_[sent].count > 1) {
      // The path has become narrower than a record, until overlays have followed that: the kernel
      // cuts no datagram into such, but sends each in fragments. Older kernels say EINVAL.
      send_apart(sent++);
    } else if (errno != EINTR) {
      // EIO: the interface cannot compute checksums, and so not cut datagrams either. This one is
      // lost as on any network; the next go one by one.
      if (errno == EIO) segmentation_ = false;
      ++refused_;
      ++sent;
    }
  }
}

void SendBatch::send_apart(size_t index) {
  const msghdr& header = headers_[index].msg_hdr;
  const Message& message = messages_[index];
  const auto* const to = static_cast<const sockaddr*>(header.msg_name);
  const auto* const first = static_cast<const uint8_t*>(message.part.iov_base);
  for (size_t at = 0; at < message.part.iov_len; at += message.record) {
    const size_t size = std::min(message.record, message.part.iov_len - at);
    const ssize_t sent =
        TEMP_FAILURE_RETRY(sendto(socket_, first + at, size, MSG_NOSIGNAL, to, header.msg_namelen));
    if (sent < 0) ++refused_;
  }
}

ReceiveBatch::ReceiveBatch() : room_(new uint8_t[kDatagrams * kMaxDatagram]) {
  for (size_t i = 0; i < kDatagrams; ++i) parts_[i] = {&room_[i * kMaxDatagram], kMaxDatagram};
}

std::span<const ReceiveBatch::Datagram> ReceiveBatch::receive(int socket, size_t most) {
  most = std::min(most, kDatagrams);
  for (size_t i = 0; i < most; ++i) {
    headers_[i].msg_hdr = {datagrams_[i].from.get(),  sizeof(sockaddr_in6),      &parts_[i], 1,
                           controls_[i].bytes.data(), controls_[i].bytes.size(), 0};
  }
  int count = 0;
  if (most > 1) {
    count = recvmmsg(socket, headers_.data(), static_cast<unsigned>(most), MSG_DONTWAIT, nullptr);
  } else if (const ssize_t size = recvmsg(socket, &headers_[0].msg_hdr, MSG_DONTWAIT); size >= 0) {
    headers_[count++].msg_len = static_cast<unsigned>(size);
  }
  for (int i = 0; i < count; ++i) {
    Datagram& datagram = datagrams_[i];
    msghdr& header = headers_[i].msg_hdr;
    datagram.from.size = header.msg_namelen;
    datagram.bytes = {&room_[i * kMaxDatagram], headers_[i].msg_len};
    datagram.record = datagram.bytes.size();
    const cmsghdr* const control = CMSG_FIRSTHDR(&header);
    if (control != nullptr && control->cmsg_type == UDP_GRO) {
      int record = 0;
      std::memcpy(&record, CMSG_DATA(control), sizeof record);
      datagram.record = static_cast<size_t>(record);
    }
  }
  return {datagrams_.data(), static_cast<size_t>(std::max(count, 0))};
}

}  // namespace shoal::vxlan
