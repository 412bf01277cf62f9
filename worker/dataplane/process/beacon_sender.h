// BeaconSender decides when the data plane process sends beacons (wire/beacon.h), and to whom.
// docs/protocol/dataplane.md#beacons has the rules.
//
// The process answers for a daemon that has exited, and for one whose pulses are late. In the
// second case it begins with a few targets, because an overload often hits all nodes at once, and
// beacons between all pairs of nodes would add to it.
//
// Pure.
#pragma once

#include <vector>

#include "base/ports/ports.h"
#include "worker/dataplane/wire/beacon.h"

namespace shoal::worker::dataplane {

class BeaconSender {
 public:
  // Without a request for this long, the daemon counts as stalled.
  static constexpr Duration kStall = kPulseInterval * 3 / 2;
  // After this long, all nodes get beacons. Gossip marks a stalled daemon failed after 30 s at the
  // earliest.
  static constexpr Duration kLongStall = std::chrono::seconds(15);
  // The beacons outlast a stall by these times, so a daemon that runs in bursts causes no gaps.
  static constexpr Duration kAfterStall = std::chrono::seconds(10);
  static constexpr Duration kAfterLongStall = std::chrono::seconds(20);
  // The beacons continue for this long under a new daemon, whose gossip has yet to reach all nodes.
  static constexpr Duration kAfterRestart = std::chrono::seconds(3);
  // A daemon that has run for this long has answered gossip. A long stall doubles the time.
  static constexpr Duration kAnswerTime = std::chrono::seconds(2);

  struct Datagram {
    HostPort to;
    Bytes bytes;
  };

  explicit BeaconSender(Rng& rng) : rng_(rng) {}

  // See Part for these five.
  void handle(PresenceRequest request, Instant now);
  bool idle() const { return beacons_.targets.empty(); }
  void renew(Instant until);
  void release(Instant now);
  void expire() { beacons_ = {}; }

  // Call it after every input, and at next_deadline().
  std::vector<Datagram> tick(Instant now, WallTime wall);
  Instant next_deadline() const { return next_deadline_; }
  bool sending() const { return next_deadline_ == next_send_; }

 private:
  Rng& rng_;
  SetBeacons beacons_;
  bool released_ = false;  // No daemon has sent a request since the last one ended.
  Instant last_request_;
  Instant hold_until_;   // The other parts keep their tables until then.
  Instant until_;        // The hold time ends then, counted from the last sign of the strand.
  Instant early_until_;  // The early targets get beacons until then, even if the daemon runs.
  Instant all_until_;    // The same holds for all targets.
  Instant answered_at_;  // A request from then on shows that the daemon has answered gossip.
  Instant next_send_;
  Instant next_deadline_ = Instant::max();
  uint64_t stamp_ = 0;
};

}  // namespace shoal::worker::dataplane
