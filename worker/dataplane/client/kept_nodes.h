// KeptNodes decides from authentic beacons which nodes are kept: their daemons are down or
// stalled, but their data planes still work. A node is kept from its first beacon until the beacons
// stop.
//
// Pure.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "worker/dataplane/wire/beacon.h"

namespace shoal::worker::dataplane {

// Gossip needs about as long to declare a node failed, so a host that dies is not kept for longer.
inline constexpr Duration kBeaconTimeout = std::chrono::milliseconds(2500);

class KeptNodes {
 public:
  struct Change {
    NodeId node;
    std::optional<WallTime> until;  // It is absent if the node is no longer kept.
    bool renewed = false;           // The node was kept already, and only `until` has changed.

    friend bool operator==(const Change&, const Change&) = default;
  };

  explicit KeptNodes(Duration timeout) : timeout_(timeout) {}

  // Returns the end of the sender's hold time, or nothing if the beacon is a replay.
  std::optional<WallTime> receive(const Beacon& beacon, Instant now, WallTime wall);
  // This daemon did not run for that long, so it may have missed beacons.
  void resume(Duration lateness, Instant now);
  void tick(Instant now);
  std::vector<Change> take_changes() { return std::exchange(changes_, {}); }
  bool empty() const { return kept_.empty(); }

 private:
  struct Kept {
    Instant deadline;
    WallTime until;
  };

  Duration timeout_;
  std::map<NodeId, uint64_t> stamps_;  // The last of each node, against replays.
  std::map<NodeId, Kept> kept_;
  std::vector<Change> changes_;
};

}  // namespace shoal::worker::dataplane
