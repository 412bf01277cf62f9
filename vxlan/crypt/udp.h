// The UDP side of the tunnel: one port, a socket for each lane, many records in one system call.
#pragma once

#include <sys/socket.h>

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/codec/bytes.h"
#include "base/runtime/socket_address.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::vxlan {

using shoal::SocketAddress;

// `count` sockets inside `space` that share the port. A record goes to the socket whose number is
// that of the sender's lane, modulo `count`: one lane of a peer is always served by one of ours,
// and all of them pass a NAT as one flow. Port 0: any, the same for all.
Result<std::vector<UniqueFd>> open_tunnel_port(const NamespaceFd& space, const HostPort& local,
                                               size_t count);

// Returns whether so much of the socket's data waits for the link that Raft's packets would be
// late.
bool is_congested(int socket);

// Takes the records for destinations that a SendBatch's own socket does not serve.
class Diversion {
 public:
  enum class Outcome : uint8_t { kNotDiverted, kSent, kDropped };

  virtual ~Diversion() = default;
  virtual Outcome divert(const SocketAddress& to, ByteView records, size_t each) = 0;
};

// Records gathered for one sendmmsg(), those of one size to one peer in one datagram that the
// kernel cuts (UDP_SEGMENT).
class SendBatch {
 public:
  // Both outlive this.
  explicit SendBatch(int socket, Diversion* diversion = nullptr)
      : socket_(socket), diversion_(diversion), room_(new uint8_t[kRoom]) {}

  // Where a record of `size` bytes is to be written before the next call. Sends what is there when
  // there is no room left. `to` stays where it is until send().
  uint8_t* add(SocketAddress& to, size_t size);
  void send();
  size_t size() const { return used_; }
  // Datagrams that the system did not take.
  uint64_t refused() const { return refused_; }

 private:
  static constexpr size_t kRoom = 256 << 10;
  static constexpr size_t kMaxMessages = 64;
  static constexpr size_t kMaxSegments = 64;      // UDP_MAX_SEGMENTS of kernels before 6.9
  static constexpr size_t kMaxDatagram = 65'487;  // 65,535 less the headers of IPv6 and UDP

  struct Message {
    const SocketAddress* to = nullptr;
    iovec part{};
    size_t record = 0;  // size of all but the last
    size_t count = 0;
    bool full = false;
    alignas(cmsghdr) std::array<uint8_t, CMSG_SPACE(sizeof(uint16_t))> control{};
  };

  void divert();
  void send_together();
  void send_apart(size_t index);

  int socket_;
  Diversion* diversion_;
  std::unique_ptr<uint8_t[]> room_;
  size_t used_ = 0;
  std::array<Message, kMaxMessages> messages_;
  std::array<mmsghdr, kMaxMessages> headers_{};
  size_t count_ = 0;
  bool segmentation_ = true;  // until the system says that it cannot
  uint64_t refused_ = 0;
};

// What one recvmmsg() brought; records of one size and sender come in one datagram (UDP_GRO).
class ReceiveBatch {
 public:
  struct Datagram {
    SocketAddress from;
    ByteView bytes;
    size_t record = 0;         // size of each but the last
    std::optional<Ip> side{};  // the local address, if it is one of SideSockets
  };

  ReceiveBatch();
  // Takes what is there without waiting, `most` datagrams and no more than kDatagrams; valid until
  // the next call.
  std::span<const Datagram> receive(int socket, size_t most);
  static constexpr size_t kDatagrams = 8;

 private:
  static constexpr size_t kMaxDatagram = 65'535;

  std::unique_ptr<uint8_t[]> room_;
  std::array<Datagram, kDatagrams> datagrams_;
  std::array<iovec, kDatagrams> parts_{};
  std::array<mmsghdr, kDatagrams> headers_{};
  struct alignas(cmsghdr) Control {
    std::array<uint8_t, CMSG_SPACE(sizeof(int))> bytes;
  };
  std::array<Control, kDatagrams> controls_{};
};

using OnDatagram = std::function<void(const ReceiveBatch::Datagram&)>;

}  // namespace shoal::vxlan
