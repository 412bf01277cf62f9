// Datagrams: a UDP socket that is read and written in batches, one system call for up to kBatch
// packets, from and into buffers that were allocated once. Readiness is Asio's, by socket().
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <boost/asio/ip/udp.hpp>
#include <memory>
#include <span>
#include <utility>

#include "base/codec/bytes.h"
#include "base/types/ip.h"
#include "gossip/driver/transport.h"
#include "gossip/wire/seal.h"

namespace shoal::gossip {

// What a jumbo frame saves in packets is not worth the paths that do not carry it.
inline constexpr size_t kMostMtu = 1500;

// What a datagram may have on the link.
inline size_t packet_budget(const Ip& address, size_t link_mtu) {
  const size_t headers = address.is_v4() ? 28 : 48;  // IP and UDP
  const size_t mtu = std::min(link_mtu, kMostMtu);
  return mtu > headers ? mtu - headers : 0;
}

class Datagrams {
 public:
  static constexpr size_t kBatch = Transport::kBatch;
  using Received = Transport::Received;
  using Sent = Transport::Sent;

  // Takes a bound, non-blocking socket, and asks for large buffers (more than rmem_max where this
  // process may, as the daemon may).
  Datagrams(boost::asio::ip::udp::socket socket, Family family);

  boost::asio::ip::udp::socket& socket() { return socket_; }
  void close();
  // Replaces the socket by another one of the same family. A pending wait is canceled.
  void rebind(boost::asio::ip::udp::socket socket);

  // What waits, up to kBatch; fewer when the socket is empty then.
  std::span<const Received> receive();

  // Where the next packet to `to` is to be written (kMaxDatagram bytes), and how much was. Sent by
  // flush(), or when a batch is full.
  std::span<uint8_t> next();
  void add(const HostPort& to, size_t size);
  void flush();
  const Sent& sent() const { return sent_; }
  // Returns whether the host has refused a packet for its size since the last call. Only packets
  // above kSafeDatagram are sent with "do not fragment", because only they can be made smaller.
  bool take_too_large() { return std::exchange(too_large_, false); }

 private:
  void send_whole(bool whole);
  // Prepares the socket for the queued packet `first`. Returns how many packets in a row, starting
  // with that one, need the same setting.
  size_t start_run(size_t first);

  using Buffer = std::array<uint8_t, kMaxDatagram>;
  struct Side {
    Side();
    std::array<Buffer, kBatch> buffers;  // pages that are never needed are never touched
    std::array<boost::asio::ip::udp::endpoint, kBatch> endpoints;
    std::array<iovec, kBatch> vectors{};
    std::array<mmsghdr, kBatch> headers{};
  };

  boost::asio::ip::udp::socket socket_;
  Family family_;
  std::unique_ptr<Side> in_;
  std::unique_ptr<Side> out_;
  std::array<Received, kBatch> received_;
  size_t queued_ = 0;
  bool too_large_ = false;
  bool whole_ = true;  // packets are sent with "do not fragment"
  Sent sent_;
};

}  // namespace shoal::gossip
