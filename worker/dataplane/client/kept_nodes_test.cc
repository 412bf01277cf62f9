// Beacons on the wire, and the nodes that they keep.
#include "worker/dataplane/client/kept_nodes.h"

#include <gtest/gtest.h>

#include "base/codec/probe_marker.h"

namespace shoal::worker::dataplane {
namespace {

Beacon beacon_at(uint64_t stamp, int seconds_left = 900) {
  return {NodeId(std::string(25, 'a')), stamp, std::chrono::seconds(seconds_left)};
}

TEST(Beacons, EveryBitIsAuthenticated) {
  const crypto::Key key{1};
  const Bytes datagram = encode_beacon(beacon_at(7), key);
  EXPECT_TRUE(is_port_probe(datagram));
  EXPECT_EQ(parse_beacon(datagram), beacon_at(7));
  EXPECT_TRUE(is_authentic_beacon(datagram, key));
  EXPECT_FALSE(is_authentic_beacon(datagram, crypto::Key{2}));
  for (size_t bit = 0; bit < 8 * datagram.size(); ++bit) {
    Bytes changed = datagram;
    changed[bit / 8] ^= static_cast<uint8_t>(1U << (bit % 8));
    EXPECT_FALSE(is_authentic_beacon(changed, key)) << bit;
    EXPECT_FALSE(parse_beacon(ByteView(datagram).first(bit / 8))) << bit;
  }
}

TEST(Beacons, KeepANodeUntilTheyStop) {
  using Changes = std::vector<KeptNodes::Change>;
  const NodeId node = beacon_at(0).sender;
  KeptNodes kept(kBeaconTimeout);
  Instant now;
  for (int i = 0; i < 100; ++i) {
    now = now + kBeaconInterval;
    kept.receive(beacon_at(static_cast<uint64_t>(i) + 1, 900 - i / 2), now,
                 WallTime() + kBeaconInterval * i);
    kept.tick(now);
  }
  EXPECT_EQ(kept.take_changes(), (Changes{{node, WallTime() + std::chrono::seconds(900)}}));
  kept.tick(now + kBeaconTimeout - kBeaconInterval);
  EXPECT_FALSE(kept.empty());
  now = now + kBeaconTimeout;
  kept.tick(now);
  EXPECT_EQ(kept.take_changes(), (Changes{{node, std::nullopt}}));
  kept.receive(beacon_at(100), now, WallTime());
  EXPECT_TRUE(kept.empty()) << "a duplicate does not revive the node";
}

TEST(Beacons, TimeInWhichTheReceiverDidNotRunDoesNotCount) {
  KeptNodes kept(kBeaconTimeout);
  Instant now;
  EXPECT_TRUE(kept.receive(beacon_at(1), now, WallTime()));
  EXPECT_FALSE(kept.receive(beacon_at(1), now, WallTime()));
  const Duration lateness = std::chrono::seconds(10);
  for (int tick = 0; tick < 5; ++tick) {
    EXPECT_FALSE(kept.empty()) << tick;
    now = now + kBeaconInterval + lateness;
    kept.resume(lateness, now);
    kept.tick(now);
  }
  EXPECT_TRUE(kept.empty());
}

}  // namespace
}  // namespace shoal::worker::dataplane
