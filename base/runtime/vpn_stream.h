// VpnStream is either end of the connection of `shoal vpn` (docs/protocol/vpn.md). It copies
// packets between a TUN device and the connection, and hands the other frames to its owner.
//
// It never blocks on a write, so two ends that both send cannot deadlock. While the connection is
// full it leaves the device unread, and the kernel queues or drops the packets.
//
// Thread rule: one thread.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "base/codec/vpn_messages.h"
#include "base/runtime/unique_fd.h"
#include "base/types/result.h"
#include "base/types/time.h"

namespace shoal {

// An end that has heard nothing for this time takes the connection for lost.
inline constexpr std::chrono::seconds kVpnSilence{20};

// Creates a device in the calling thread's namespace. It lasts as long as the descriptor. Its
// packets begin with a virtio-net header, so that TCP passes up to 64 KiB at a time.
Result<UniqueFd> open_vpn_device(const std::string& name);

class VpnStream {
 public:
  struct Frame {
    VpnFrame kind;
    Bytes payload;
  };

  // The node has Nagle's algorithm on in sshd, which holds a small packet back until the previous
  // one is acknowledged. The client therefore answers packets at once, with a ping if need be.
  enum class End { kClient, kNode };

  VpnStream(UniqueFd socket, End end, Duration silence = kVpnSilence);

  // Without a device, packets are dropped. The caller keeps the descriptor open.
  void set_device(int device) { device_ = device; }
  void send(VpnFrame kind, ByteView payload);
  // Returns the next frame that is neither a packet nor a ping, or nothing after `wait` or a
  // signal. The error is kUnavailable if the connection is lost, and kConflict if the device is.
  Result<std::optional<Frame>> run(Duration wait);

 private:
  using Clock = std::chrono::steady_clock;

  struct Queue {
    // Returns room for `count` bytes after `end`.
    uint8_t* reserve(size_t count);
    size_t size() const { return end - begin; }

    Bytes bytes;
    size_t begin = 0;
    size_t end = 0;
  };

  void commit(VpnFrame kind, size_t size);
  void flush();
  Status read_device();
  Status receive();
  Result<std::optional<Frame>> deliver();

  const UniqueFd socket_;
  const End end_;
  const Duration silence_;
  int device_ = -1;
  Queue in_;
  Queue out_;
  Clock::time_point heard_ = Clock::now();
  Clock::time_point next_ping_ = heard_;
};

}  // namespace shoal
