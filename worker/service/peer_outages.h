// PeerOutages remembers the peers that this node has repeatedly lost and found again, although
// neither end had restarted. Only `shoal doctor` reads it. This is a pure core with one owner.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <map>
#include <optional>

#include "base/types/id.h"
#include "base/types/time.h"

namespace shoal::worker {

class PeerOutages {
 public:
  // A link flaps if this many outages end within kWindow.
  static constexpr size_t kFlaps = 3;
  static constexpr Duration kWindow = std::chrono::minutes(2);
  static constexpr Duration kMemory = std::chrono::minutes(5);

  void ended(const NodeId& peer, Instant now) {
    Peer& known = peers_[peer];
    known.ends.push_back(now);
    if (known.ends.size() > kFlaps) known.ends.pop_front();
    if (known.ends.size() == kFlaps && now - known.ends.front() <= kWindow) known.flapped_at = now;
  }
  void forget(const NodeId& peer) { peers_.erase(peer); }

  // Returns the peers whose link has flapped within kMemory, and how long ago.
  std::map<NodeId, Duration> flapping(Instant now) const {
    std::map<NodeId, Duration> out;
    for (const auto& [id, peer] : peers_) {
      if (peer.flapped_at && now - *peer.flapped_at < kMemory) out[id] = now - *peer.flapped_at;
    }
    return out;
  }

 private:
  struct Peer {
    std::deque<Instant> ends;
    std::optional<Instant> flapped_at;
  };

  std::map<NodeId, Peer> peers_;
};

}  // namespace shoal::worker
