// What a tunnel is told: sessions with peers, and which peer an overlay's frames go to.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>

#include "base/crypto/crypto.h"
#include "vxlan/crypt/record.h"
#include "vxlan/crypt/udp.h"
#include "vxlan/model/peer_changes.h"

namespace shoal::vxlan {

using PeerNumber = uint32_t;  // the caller's, for a node

// The keys that a handshake agreed on, one for each direction.
struct TunnelSession {
  PeerNumber peer = 0;
  uint8_t lanes = 1;        // that the peer seals on
  uint32_t receive_id = 0;  // stands in records to us, and names the session here
  uint32_t send_id = 0;     // stands in records to the peer
  Cipher cipher = Cipher::kChaCha20Poly1305;
  crypto::SecretKey receive_key;
  crypto::SecretKey send_key;
};

// Where the frames of one overlay go. Nothing is learnt from frames.
struct TunnelForwarding {
  std::unordered_map<Mac, PeerNumber> hosts;
  // All nodes of the overlay: only what they send is delivered.
  std::set<PeerNumber> peers;
  // The peers that get a copy of a frame to a group MAC, which may be the broadcast MAC.
  std::unordered_map<Mac, std::set<PeerNumber>> groups;
  // The peers that get the other groups. Not set: all of `peers`.
  std::optional<std::set<PeerNumber>> unlisted;
};

// New values of TunnelForwarding::hosts. A MAC without a peer is removed.
using HostChanges = std::vector<std::pair<Mac, std::optional<PeerNumber>>>;

struct TunnelCounters {
  uint64_t sent = 0;         // records
  uint64_t received = 0;     // records opened
  uint64_t replayed = 0;     // records that came again, or too late to know
  uint64_t forged = 0;       // records not sealed with the session's key
  uint64_t unknown = 0;      // records of no session, and what is neither record nor message
  uint64_t malformed = 0;    // packets, by a peer or by the kernel, that are none
  uint64_t foreign = 0;      // packets of an overlay that is not here, or not the sender's
  uint64_t held = 0;         // frames that had to wait for keys
  uint64_t unreachable = 0;  // frames to a host that no peer has, or for whose peer no keys came
  uint64_t too_large = 0;    // frames larger than the MTU of their overlay
  uint64_t not_taken = 0;    // datagrams and packets that the system refused
  uint64_t relayed = 0;      // records forwarded for other nodes
  uint64_t relayed_bytes = 0;
  uint64_t relay_overloaded = 0;  // such records that exceeded their sender's share

  void add(const TunnelCounters& other) {
    for (const auto counter :
         {&TunnelCounters::sent, &TunnelCounters::received, &TunnelCounters::replayed,
          &TunnelCounters::forged, &TunnelCounters::unknown, &TunnelCounters::malformed,
          &TunnelCounters::foreign, &TunnelCounters::held, &TunnelCounters::unreachable,
          &TunnelCounters::too_large, &TunnelCounters::not_taken, &TunnelCounters::relayed,
          &TunnelCounters::relayed_bytes, &TunnelCounters::relay_overloaded}) {
      this->*counter += other.*counter;
    }
  }
};

// What went through a session since its start.
struct SessionTraffic {
  uint64_t sent = 0;  // records, as the next
  uint64_t received = 0;
  uint64_t bytes_sent = 0;
  uint64_t bytes_received = 0;
};

// What the lanes share of a session: a peer's records may come to any of them.
struct SharedSession {
  struct Window {
    std::mutex guard;
    ReplayWindow seen;
  };
  // Written by one lane, read by anybody.
  struct alignas(64) Count {
    std::atomic<uint64_t> sent = 0;
    std::atomic<uint64_t> received = 0;
    std::atomic<uint64_t> bytes_sent = 0;
    std::atomic<uint64_t> bytes_received = 0;

    static void add(std::atomic<uint64_t>& count, uint64_t more) {
      count.store(count.load(std::memory_order_relaxed) + more, std::memory_order_relaxed);
    }
  };

  // `own_lanes`: this node's.
  SharedSession(uint8_t peer_lanes, size_t own_lanes)
      : lanes(peer_lanes), windows(new Window[peer_lanes]), counts(own_lanes) {}

  // The peer is there, as far as anybody knows. The lanes follow when they send next.
  void move(const SocketAddress& to) {
    const std::lock_guard lock(guard);
    if (to == address) return;
    address = to;
    ++moves;
  }
  SessionTraffic traffic() {
    SessionTraffic all;
    for (const Count& count : counts) {
      all.sent += count.sent.load(std::memory_order_relaxed);
      all.received += count.received.load(std::memory_order_relaxed);
      all.bytes_sent += count.bytes_sent.load(std::memory_order_relaxed);
      all.bytes_received += count.bytes_received.load(std::memory_order_relaxed);
    }
    return all;
  }

  const uint8_t lanes;
  const std::unique_ptr<Window[]> windows;
  std::vector<Count> counts;  // by own lane
  std::mutex guard;           // of `address`
  SocketAddress address;
  std::atomic<uint32_t> moves = 0;
};

}  // namespace shoal::vxlan
