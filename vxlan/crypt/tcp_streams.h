// TcpStreams has the tunnel's TCP connections (stream.h). A key exchange packet for a relay's
// stream opens one. A connection lasts only while authentic packets arrive on it, which ends those
// of strangers, of removed nodes, and of nodes that have returned to UDP.
//
// Thread rule: any thread may call, and no call blocks. Only one thread calls receive().
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "vxlan/crypt/stream.h"
#include "vxlan/crypt/udp.h"

namespace shoal::vxlan {

class TcpStreams {
 public:
  static constexpr size_t kMaxStreams = 1024;
  // A new connection displaces the oldest of this many that have not proven a member yet.
  static constexpr size_t kMaxUnproven = 128;
  static constexpr Duration kProveWithin = std::chrono::seconds(4);
  // A node probes its relays every 2 s.
  static constexpr Duration kMaxSilence = std::chrono::seconds(8);

  TcpStreams();

  // Sets the cluster ports behind each dialed stream address. They are tried in turn.
  void set_targets(const std::map<HostPort, std::vector<HostPort>>& targets);
  // The preface must still be unread.
  void accept(UniqueFd connection, Instant now);
  // `urgent` marks a key exchange packet. Returns false if the run was dropped.
  bool send(const HostPort& to, const DatagramRun& run, bool urgent, Instant now);
  // An authentic packet has arrived on the stream.
  void prove(const HostPort& address, Instant now);
  // Closes the connections whose time is up, and returns when it should be called again.
  Instant tick(Instant now);

  // It is readable when receive() has work.
  int descriptor() const { return poll_.get(); }
  void receive(const OnDatagram& take);

 private:
  struct Stream {
    HostPort address;
    UniqueFd socket;
    StreamReader reader;  // Only receive() uses it, and without the mutex.
    StreamQueue queue;
    Instant until;
    bool proven = false;
    bool blocked = false;  // It waits until the socket is writable.
  };
  using StreamPtr = std::shared_ptr<Stream>;
  struct Target {
    std::vector<HostPort> ports;
    size_t next = 0;
    Instant dial_at{INT64_MIN};
  };

  // These need the mutex.
  StreamPtr add(const HostPort& address, UniqueFd socket, bool dialed, Instant now);
  StreamPtr dial(const HostPort& address, Instant now);
  void flush(Stream& stream);
  void close(const Stream& stream);

  StreamPtr serve_writes(int socket);

  const UniqueFd poll_;
  std::mutex mutex_;  // guards the members below
  std::map<HostPort, StreamPtr> streams_;
  std::map<int, StreamPtr> by_socket_;
  std::map<HostPort, Target> targets_;
  uint64_t last_accepted_;
  Instant sweep_at_ = Instant::max();
};

}  // namespace shoal::vxlan
