// RelaySearch looks for a member that still reaches a target which this node does not hear. It uses
// SWIM's indirect probes, but accuses nobody, and tries many more relays than a probe does.
// docs/protocol/gossip.md#searching-for-a-relay has the rules.
//
// A search runs in waves. Each wave asks twice as many relays about an unanswered target as the one
// before, and begins with a relay that has succeeded earlier. A healthy cluster searches nothing.
//
// Pure.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "base/codec/bytes.h"
#include "base/ports/ports.h"
#include "base/types/id.h"

namespace shoal::gossip {

struct RelayAnswer {
  Instant asked;  // The relay heard the target after this time.
  // It is set if the relay hears only the target's beacons, and is the end of its hold time.
  std::optional<WallTime> kept_until{};
};

class RelaySearch {
 public:
  // A relay answers within 220 ms.
  static constexpr Duration kWaveInterval = std::chrono::milliseconds(250);
  // A search ends after this many waves, even if some targets have not had their turns.
  static constexpr int kMaxWaves = 16;
  // Waves of 2, 4, 8, 16 and 32 relays try every member of a cluster of 64.
  static constexpr int kUrgentAttempts = 5;
  // The answers to one wave have to fit into a socket's buffer.
  static constexpr size_t kMaxWaveRequests = 500;
  // This average leaves a relay half of its connections for its own probes.
  static constexpr size_t kWaveRequestsPerRelay = 32;

  struct Request {
    NodeId relay;
    NodeId target;
    uint32_t number = 0;
  };

  explicit RelaySearch(Rng& rng) : rng_(rng) {}

  // Replaces the running search. A routine target gets one attempt. `take_number` returns the
  // number of a new ping.
  void start(const std::vector<NodeId>& urgent, const std::vector<NodeId>& routine,
             std::vector<NodeId> relays, const std::function<uint32_t()>& take_number, Instant now);
  // A number that does not belong to the running search is ignored.
  void answered(const NodeId& relay, uint32_t number, std::optional<WallTime> kept_until = {});
  void forget(const NodeId& node) { answers_.erase(node); }

  std::vector<Request> tick(Instant now);
  Instant next_deadline() const;
  // Returns the latest answer about the target, which may stem from an earlier search.
  std::optional<RelayAnswer> answer_about(const NodeId& target) const;

 private:
  struct Target {
    NodeId id;
    int attempts_left = 0;
    size_t next_relay = 0;
    size_t width = 2;
  };
  struct Answered {
    RelayAnswer answer;
    NodeId relay;
  };

  void attempt(uint32_t number, Target& target, std::vector<Request>& requests);

  Rng& rng_;
  std::vector<NodeId> relays_;  // They are sorted.
  std::map<uint32_t, Target> unanswered_;
  std::deque<uint32_t> queue_;  // These targets have attempts left, unless they are answered.
  std::map<NodeId, Answered> answers_;
  NodeId last_relay_;  // It gave the latest answer about any target.
  Instant started_;
  Instant next_wave_;
  int waves_left_ = 0;
};

// A relay sends this as the body of a Note if it hears the beacons of a PingRequest's target. An
// Ack would be wrong, because the target's daemon does not run.
struct BeaconNote {
  uint32_t number = 0;
  WallTime kept_until;
};
Bytes encode_beacon_note(const BeaconNote& note);
// Returns nothing if the body is another kind of note.
std::optional<BeaconNote> decode_beacon_note(ByteView body);

}  // namespace shoal::gossip
