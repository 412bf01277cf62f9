// A node with many peers paces the handshakes that no frame waits for.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>

#include "tests/fakes/tunnel_world.h"

namespace shoal::vxlan {
namespace {

class HandshakePacing : public ::testing::Test {
 protected:
  void add_peers(uint8_t count, Duration keep_alive = {}) {
    for (uint8_t i = 0; i < count; ++i) {
      peers_.emplace_back(world_, static_cast<uint8_t>(2 + i)).meet(hub_);
      hub_.meet(peers_.back(), keep_alive);
    }
  }
  void prepare_all() {
    for (const TunnelNode& peer : peers_) hub_.core.prepare(peer.key(), world_.now());
    hub_.settle();
  }
  size_t initiations() const {
    return static_cast<size_t>(std::ranges::count_if(
        world_.heard, [](const SentPacket& sent) { return sent.is(PacketType::kInitiation); }));
  }

  TunnelWorld world_;
  TunnelNode hub_{world_, 1};
  std::deque<TunnelNode> peers_;
};

TEST_F(HandshakePacing, EachResponseStartsTheNextHandshake) {
  add_peers(40);
  prepare_all();
  EXPECT_EQ(initiations(), KeyExchange::kMaxStarting);
  world_.run(2 * world_.delay);
  EXPECT_EQ(initiations(), 2 * KeyExchange::kMaxStarting);
  world_.run(std::chrono::milliseconds(100));
  EXPECT_EQ(hub_.current.size(), peers_.size());
  EXPECT_EQ(initiations(), peers_.size());
}

TEST_F(HandshakePacing, AWaitingFrameSkipsTheQueue) {
  add_peers(20);
  prepare_all();
  hub_.send(peers_.back(), "");
  world_.run(2 * world_.delay);
  EXPECT_TRUE(hub_.ready(peers_.back()));
  world_.run(std::chrono::seconds(30));
  EXPECT_EQ(initiations(), peers_.size());
}

TEST_F(HandshakePacing, APeerThatCallsFirstOrIsRemovedLeavesTheQueue) {
  add_peers(KeyExchange::kMaxStarting + 2);
  for (size_t i = 0; i < KeyExchange::kMaxStarting; ++i) world_.leave(peers_[i]);
  prepare_all();
  const TunnelNode& removed = peers_[KeyExchange::kMaxStarting];
  hub_.core.remove_peer(removed.key());
  peers_.back().send(hub_, "");
  world_.run(std::chrono::seconds(30));
  EXPECT_EQ(peers_.back().installed, 1U);
  EXPECT_EQ(removed.installed, 0U);
}

TEST_F(HandshakePacing, PeersThatAreDownDelayTheOthersByTwentySecondsAtMost) {
  add_peers(250);
  for (size_t i = 0; i < 240; ++i) world_.leave(peers_[i]);
  prepare_all();
  world_.run(std::chrono::seconds(20) + 2 * world_.delay);
  EXPECT_EQ(hub_.current.size(), 10U);
}

TEST_F(HandshakePacing, KeysThatAreKeptAliveNeverLapse) {
  add_peers(60, std::chrono::seconds(30));
  world_.run(std::chrono::seconds(1));
  for (size_t i = 0; i < 40; ++i) world_.leave(peers_[i]);
  for (int second = 0; second < 200; ++second) {
    world_.run(std::chrono::seconds(1));
    for (size_t i = 40; i < peers_.size(); ++i) ASSERT_TRUE(hub_.ready(peers_[i])) << second;
  }
}

}  // namespace
}  // namespace shoal::vxlan
