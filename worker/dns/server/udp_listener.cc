#include "worker/dns/server/udp_listener.h"

#include <arpa/inet.h>
#include <linux/sock_diag.h>
#include <netinet/udp.h>

#include <cerrno>
#include <cstring>

namespace shoal::worker::dns {

UdpBatch::UdpBatch() : in_buffer_(kSize * kMaxQuery), out_buffer_(kSize * kMaxReply) {
  for (size_t i = 0; i < kSize; ++i) {
    in_vectors_[i] = {&in_buffer_[i * kMaxQuery], kMaxQuery};
    in_[i] = {};
    in_[i].msg_hdr.msg_name = &peers_[i];
    in_[i].msg_hdr.msg_iov = &in_vectors_[i];
    in_[i].msg_hdr.msg_iovlen = 1;
    out_[i] = {};
    out_[i].msg_hdr.msg_namelen = sizeof(sockaddr_in);
    auto* const header = reinterpret_cast<cmsghdr*>(controls_[i].bytes.data());
    header->cmsg_len = CMSG_LEN(sizeof(uint16_t));
    header->cmsg_level = SOL_UDP;
    header->cmsg_type = UDP_SEGMENT;
  }
}

size_t UdpBatch::receive(int fd) {
  for (mmsghdr& message : in_) message.msg_hdr.msg_namelen = sizeof(sockaddr_in);
  const int count = recvmmsg(fd, in_.data(), kSize, MSG_DONTWAIT, nullptr);
  return count > 0 ? static_cast<size_t>(count) : 0;
}

ByteView UdpBatch::query(size_t i) const { return {&in_buffer_[i * kMaxQuery], in_[i].msg_len}; }

std::span<uint8_t> UdpBatch::reply_buffer() {
  return {&out_buffer_[queued_ * kMaxReply], kMaxReply};
}

void UdpBatch::queue(size_t to, size_t size) {
  const sockaddr_in& peer = peers_[to];
  replies_[queued_++] = {uint64_t{peer.sin_addr.s_addr} << 16 | peer.sin_port, to, size};
}

void UdpBatch::gather_with(size_t first, msghdr& message, iovec* vectors) {
  const Reply leader = replies_[first];
  message.msg_name = &peers_[leader.to];
  message.msg_iov = vectors;
  message.msg_iovlen = 0;
  size_t room = kMaxTogether;
  const auto take = [&](size_t i) {
    Reply& reply = replies_[i];
    vectors[message.msg_iovlen++] = {&out_buffer_[i * kMaxReply], reply.size};
    room -= reply.size;
    reply.client = 0;
  };
  size_t shorter = kSize;
  for (size_t i = first; i < queued_ && room >= leader.size; ++i) {
    if (replies_[i].client != leader.client) continue;
    if (replies_[i].size == leader.size) {
      take(i);
    } else if (replies_[i].size < leader.size && shorter == kSize) {
      shorter = i;
    }
  }
  if (shorter != kSize && room >= replies_[shorter].size) take(shorter);
}

size_t UdpBatch::gather() {
  size_t messages = 0;
  size_t vectors = 0;
  for (size_t i = 0; i < queued_; ++i) {
    if (replies_[i].client == 0) continue;
    msghdr& message = out_[messages].msg_hdr;
    gather_with(i, message, &out_vectors_[vectors]);
    vectors += message.msg_iovlen;
    Control& control = controls_[messages++];
    const auto segment = static_cast<uint16_t>(replies_[i].size);
    std::memcpy(CMSG_DATA(reinterpret_cast<cmsghdr*>(control.bytes.data())), &segment,
                sizeof segment);
    const bool together = message.msg_iovlen > 1;
    message.msg_control = together ? control.bytes.data() : nullptr;
    message.msg_controllen = together ? control.bytes.size() : 0;
  }
  queued_ = 0;
  return messages;
}

size_t UdpBatch::send_apart(int fd, const msghdr& message) {
  size_t unsent = 0;
  for (size_t i = 0; i < message.msg_iovlen; ++i) {
    const iovec& reply = message.msg_iov[i];
    const ssize_t sent =
        sendto(fd, reply.iov_base, reply.iov_len, MSG_DONTWAIT,
               static_cast<const sockaddr*>(message.msg_name), message.msg_namelen);
    if (sent < 0) ++unsent;
  }
  return unsent;
}

size_t UdpBatch::flush(int fd) {
  const size_t messages = gather();
  size_t unsent = 0;
  for (size_t at = 0; at < messages;) {
    const int sent = sendmmsg(fd, &out_[at], static_cast<unsigned>(messages - at), MSG_DONTWAIT);
    if (sent > 0) {
      at += static_cast<size_t>(sent);
    } else if (errno == EAGAIN) {
      for (; at < messages; ++at) unsent += out_[at].msg_hdr.msg_iovlen;
    } else if (errno != EINTR) {
      // This one; the others may have more luck.
      const msghdr& refused = out_[at++].msg_hdr;
      unsent += refused.msg_iovlen > 1 ? send_apart(fd, refused) : 1;
    }
  }
  return unsent;
}

UdpListener::UdpListener(boost::asio::io_context& context, Fd socket, uint64_t sandbox,
                         QueryHandler& handler, UdpBatch& batch, ListenerCounters& counters)
    : socket_(std::move(socket)),
      arrivals_(context),
      gathering_(context),
      sandbox_(sandbox),
      handler_(handler),
      batch_(batch),
      counters_(counters) {}

void UdpListener::start() { wait(); }

UdpListener::~UdpListener() { close(); }

void UdpListener::close() {
  if (arrivals_.is_open()) arrivals_.release();
  socket_ = Fd();
  gathering_.cancel();
}

uint64_t UdpListener::overrun() const {
  std::array<uint32_t, SK_MEMINFO_VARS> info{};
  socklen_t size = sizeof info;
  const int fd = socket_.get();
  return getsockopt(fd, SOL_SOCKET, SO_MEMINFO, info.data(), &size) == 0 ? info[SK_MEMINFO_DROPS]
                                                                         : 0;
}

void UdpListener::wait() {
  if (!arrivals_.is_open()) arrivals_.assign(socket_.get());
  arrivals_.async_wait(boost::asio::posix::stream_descriptor::wait_read,
                       [self = shared_from_this()](const boost::system::error_code& error) {
                         if (!error) self->serve_and_wait();
                       });
}

void UdpListener::serve_and_wait() {
  if (!socket_.valid()) return;
  if (serve() < kBusy) return wait();
  arrivals_.release();
  gathering_.expires_after(kGathering);
  gathering_.async_wait([self = shared_from_this()](const boost::system::error_code& error) {
    if (!error) self->serve_and_wait();
  });
}

size_t UdpListener::serve() {
  const int fd = socket_.get();
  size_t served = 0;
  for (int round = 0; round < kMaxBatches; ++round) {
    const size_t count = batch_.receive(fd);
    for (size_t i = 0; i < count; ++i) {
      const sockaddr_in& peer = batch_.peer(i);
      const Client client{.sandbox = sandbox_,
                          .transport = Transport::kUdp,
                          .ip = Ip::v4(ntohl(peer.sin_addr.s_addr)),
                          .port = ntohs(peer.sin_port)};
      const size_t size = handler_.handle_query(client, batch_.query(i), batch_.reply_buffer());
      if (size > 0) batch_.queue(i, size);
    }
    counters_.replies_unsent += batch_.flush(fd);
    served += count;
    if (count < UdpBatch::kSize) break;
  }
  return served;
}

void UdpListener::send(const Client& client, ByteView packet) {
  sockaddr_in peer{};
  peer.sin_family = AF_INET;
  peer.sin_port = htons(client.port);
  peer.sin_addr.s_addr = htonl(static_cast<uint32_t>(client.ip.number()));
  const ssize_t sent = sendto(socket_.get(), packet.data(), packet.size(), MSG_DONTWAIT,
                              reinterpret_cast<const sockaddr*>(&peer), sizeof peer);
  if (sent < 0) ++counters_.replies_unsent;
}

}  // namespace shoal::worker::dns
