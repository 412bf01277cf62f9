// A stream is a TCP connection that carries the tunnel's datagrams, unchanged, between a relay and
// a node whose firewall drops UDP. docs/protocol/relays.md draws the bytes.
//
// The rest of the tunnel knows a stream by an address in 100::/64, which no network routes
// (RFC 6666). Keys, relay routes and probes therefore work on it as on any direct path.
//
// Pure; each object has one owner.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string_view>

#include "base/codec/bytes.h"
#include "base/types/time.h"
#include "vxlan/crypt/noise.h"

namespace shoal::vxlan {

// The dialing side sends this first. Its first byte tells it from TLS and from Raft.
inline constexpr std::string_view kStreamPreface = "\x02shoal-tunnel 1\n";

// The address of the stream to a relay stays the same when the connection is replaced.
HostPort dialed_stream_address(const PublicKey& relay);
HostPort accepted_stream_address(uint64_t number);
bool is_stream_address(const HostPort& address);

// Datagrams that all have the size `each`, except that the last may be shorter.
struct DatagramRun {
  ByteView bytes;
  size_t each = 0;
};

class StreamReader {
 public:
  explicit StreamReader(bool expects_preface);

  // Returns the place for the next bytes. Call it only after next() has returned nothing.
  std::span<uint8_t> room();
  void filled(size_t count) { end_ += count; }
  // The result is valid until room() is called.
  std::optional<DatagramRun> next();
  // The bytes are no stream of the tunnel, so the connection must be closed.
  bool failed() const { return failed_; }

 private:
  std::unique_ptr<uint8_t[]> buffer_;
  size_t begin_ = 0;
  size_t end_ = 0;
  std::string_view preface_;  // the part that is still expected
  bool failed_ = false;
};

// StreamQueue holds what a connection has not taken yet. It drops records as a congested link
// would, so that the connections inside slow down. Key exchange packets overtake the records,
// because a late probe would make a busy path look broken.
class StreamQueue {
 public:
  static constexpr size_t kMaxRecordBytes = 1 << 20;
  static constexpr size_t kMaxUrgentBytes = 128 << 10;
  // While the oldest record has waited this long, only short runs such as gossip are admitted.
  static constexpr Duration kMaxDelay = std::chrono::milliseconds(100);

  explicit StreamQueue(bool sends_preface);

  // Returns false if the run was dropped.
  bool push(const DatagramRun& run, bool urgent, Instant now);
  // Returns the bytes to write next, which are empty if nothing waits.
  ByteView front();
  void consume(size_t count) { written_ += count; }

 private:
  struct Frame {
    Bytes bytes;
    Instant since;
  };
  struct Frames {
    std::deque<Frame> frames;
    size_t bytes = 0;
  };

  Frames urgent_;
  Frames records_;
  Bytes current_;
  size_t written_ = 0;  // of `current_`
};

}  // namespace shoal::vxlan
