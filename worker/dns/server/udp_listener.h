// UdpListener: the UDP socket of one sandbox. Reads and writes in batches (recvmmsg, sendmmsg), and
// replies of one size to one client go through the kernel as one, which cuts them up at the end
// (UDP_SEGMENT; the last may be shorter): at the rates a busy host asks, that way is most of what
// an answer costs. A capture on `lo` shows such replies before they are cut.
//
// Thread rule: the strand. Make it with std::make_shared; close() before the handler goes.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <memory>
#include <vector>

#include "worker/dns/server/netns_sockets.h"
#include "worker/dns/server/query_handler.h"

namespace shoal::worker::dns {

// Buffers of one batch, shared by all listeners: only one of them runs at a time.
class UdpBatch {
 public:
  static constexpr size_t kSize = 64;
  // A query has a name of at most 255 bytes and an OPT; what is longer is cut and answered FORMERR.
  static constexpr size_t kMaxQuery = 1280;
  static constexpr size_t kMaxReply = 4096;

  UdpBatch();

  // Receives what is there; the number of datagrams, 0 when none.
  size_t receive(int fd);
  ByteView query(size_t i) const;
  const sockaddr_in& peer(size_t i) const { return peers_[i]; }
  // The place of the next reply; queue() sends it to the sender of query `to`.
  std::span<uint8_t> reply_buffer();
  void queue(size_t to, size_t size);
  // Sends what was queued; the number that could not be sent.
  size_t flush(int fd);

 private:
  // Bytes of one message before it is cut: a datagram's most, without the headers.
  static constexpr size_t kMaxTogether = 65507;
  static_assert(kSize <= 64, "segments that the kernel takes in one message");
  struct Reply {
    uint64_t client = 0;  // address and port; 0: the reply is in a message already
    size_t to = 0;
    size_t size = 0;
  };
  struct Control {  // of a message that is to be cut
    alignas(cmsghdr) std::array<uint8_t, CMSG_SPACE(sizeof(uint16_t))> bytes;
  };

  // Puts the replies into messages; how many these are.
  size_t gather();
  // All that can leave with reply `first` into `message`, their bytes named from `vectors` on.
  void gather_with(size_t first, msghdr& message, iovec* vectors);
  // The message's replies one by one, for a kernel that does not cut; the number not sent.
  static size_t send_apart(int fd, const msghdr& message);

  std::vector<uint8_t> in_buffer_;
  std::vector<uint8_t> out_buffer_;
  std::array<sockaddr_in, kSize> peers_;
  std::array<iovec, kSize> in_vectors_;
  std::array<iovec, kSize> out_vectors_;  // in the order of the messages
  std::array<mmsghdr, kSize> in_;
  std::array<mmsghdr, kSize> out_;
  std::array<Control, kSize> controls_;
  std::array<Reply, kSize> replies_;
  size_t queued_ = 0;
};

class UdpListener : public std::enable_shared_from_this<UdpListener> {
 public:
  UdpListener(boost::asio::io_context& context, Fd socket, uint64_t sandbox, QueryHandler& handler,
              UdpBatch& batch, ListenerCounters& counters);
  ~UdpListener();
  UdpListener(const UdpListener&) = delete;
  UdpListener& operator=(const UdpListener&) = delete;

  void start();
  void close();
  // Datagrams that the kernel had to drop since start(), because the socket was full.
  uint64_t overrun() const;
  // A reply that was not at hand when its query came.
  void send(const Client& client, ByteView packet);

 private:
  // Batches per wake-up: then the strand's other work has its turn, and other namespaces, which a
  // flood in this one keeps waiting for a fraction of a millisecond.
  static constexpr int kMaxBatches = 2;
  // Who asks this much at a time asks on before it is answered: its next queries gather for a
  // moment, then one call takes and one answers many of them. Without that a busy namespace was
  // served five at a time, which cost an eighth of its answers and doubled their median time.
  static constexpr size_t kBusy = 4;
  static constexpr std::chrono::microseconds kGathering{70};

  void wait();
  void serve_and_wait();
  // How many queries there were.
  size_t serve();

  Fd socket_;
  // The same socket, while it is waited for only: what gathers would wake the strand packet by
  // packet.
  boost::asio::posix::stream_descriptor arrivals_;
  boost::asio::steady_timer gathering_;
  const uint64_t sandbox_;
  QueryHandler& handler_;
  UdpBatch& batch_;
  ListenerCounters& counters_;
};

}  // namespace shoal::worker::dns
