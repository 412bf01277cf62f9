// A beacon tells a node that the sender's daemon is down or stalled, but that its data plane still
// works (docs/protocol/dataplane.md#beacons). It is one datagram to the node's gossip port:
//
//   | port probe marker 8 | "beac" | sender's node ID 25 | stamp 8 | seconds left 4 | tag 16 |
//
// With "runs" in place of "beac", it says that the daemon runs again after a stall.
//
// Pure.
#pragma once

#include <chrono>
#include <optional>
#include <variant>
#include <vector>

#include "base/codec/bytes.h"
#include "base/crypto/crypto.h"
#include "base/types/id.h"
#include "base/types/time.h"

namespace shoal::worker::dataplane {

inline constexpr Duration kBeaconInterval = std::chrono::milliseconds(500);
inline constexpr Duration kPulseInterval = std::chrono::seconds(1);

struct Beacon {
  NodeId sender;
  uint64_t stamp = 0;           // Milliseconds of the sender's wall clock; they increase.
  std::chrono::seconds left{};  // of the sender's hold time
  bool daemon_runs = false;     // It has had the time to answer gossip's accusations.

  friend bool operator==(const Beacon&, const Beacon&) = default;
};

// `key` belongs to one sender and one receiver.
Bytes encode_beacon(const Beacon& beacon, const crypto::Key& key);
// Returns nothing if the datagram is no beacon. The result is not authenticated.
std::optional<Beacon> parse_beacon(ByteView datagram);
bool is_authentic_beacon(ByteView datagram, const crypto::Key& key);

struct BeaconTarget {
  HostPort address;
  crypto::Key key{};
  bool early = false;  // The target gets beacons from the start of a stall.

  friend bool operator==(const BeaconTarget&, const BeaconTarget&) = default;
};
// Without targets, the presence part sends nothing.
struct SetBeacons {
  NodeId self;
  std::vector<BeaconTarget> targets;
};
// shoald's strand sends a pulse every kPulseInterval while the presence part has targets.
struct Pulse {};
using PresenceRequest = std::variant<SetBeacons, Pulse>;

}  // namespace shoal::worker::dataplane
