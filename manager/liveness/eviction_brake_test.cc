// The brake is tested through Liveness, which decides who counts as silent.
#include <gtest/gtest.h>

#include "base/ports/ports.h"
#include "manager/liveness/liveness.h"
#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

// Node 0 is the leader. The nodes that are up answer its pings, and statuses are stored at once.
class BrakeCluster {
 public:
  explicit BrakeCluster(size_t size) {
    set_hold(std::nullopt);
    for (size_t i = 0; i < size; ++i) {
      nodes_.push_back({.id = id(i), .status = {NodeState::kReady, ""}});
      up_.insert(id(i));
    }
    elect();
    pass(seconds(20));
  }

  void set_hold(std::optional<Duration> hold) {
    Cluster cluster;
    cluster.settings.eviction_hold = hold;
    store_ = Store();
    store_.load(cluster);
    EXPECT_TRUE(store_.finish_load(1).ok());
    for (const NodeId& node : core_.settings_changed(now_)) store_status(node);
  }
  // Each leader has another monotonic clock.
  void elect() {
    now_ = now_ + std::chrono::hours(7);
    core_.clear();
    core_.memory().leader_changed(true, now_);
    core_.set_clock(now_, wall_);
    core_.settings_loaded();
    for (const Node& node : nodes_) core_.watch(node, now_);
    for (const NodeId& node : up_) core_.session_opened(node, now_);
    for (const Node& node : nodes_) store_status(node.id);
  }
  void stop(size_t first, size_t count = 1) {
    for (size_t i = first; i < first + count; ++i) up_.erase(id(i));
  }
  void start(size_t number) {
    up_.insert(id(number));
    core_.session_opened(id(number), now_);
    store_status(id(number));
  }
  void announce_shutdown(size_t number) {
    core_.health_reported(id(number), {{Code::kHostShuttingDown, "", ""}});
  }
  void drain(size_t number) {
    nodes_.at(number).spec.availability = Availability::kDrain;
    store_status(id(number));
  }
  void pass(Duration time) {
    for (const Instant end = now_ + time; now_ < end;) {
      now_ = now_ + kStep;
      wall_ = wall_ + kStep;
      if (now_ < core_.next_deadline()) continue;
      core_.set_clock(now_, wall_);
      const Liveness::Effects effects = core_.tick(now_);
      for (const NodeId& node : effects.changed) store_status(node);
      for (const NodeId& node : core_.take_pings(now_)) {
        if (up_.contains(node)) core_.message_received(node, now_);
      }
    }
  }
  // Returns a letter for each node: R is ready, H is held, and D is down.
  std::string states() const {
    std::string out;
    for (const Node& node : nodes_) {
      out += is_held(node) ? 'H' : node.status.state == NodeState::kDown ? 'D' : 'R';
    }
    return out;
  }

 private:
  static constexpr Duration kStep = milliseconds(100);

  static NodeId id(size_t number) {
    const std::string digits = std::to_string(number);
    return NodeId(std::string(kIdLength - digits.size(), '0') + digits);
  }
  void store_status(const NodeId& changed) {
    Node& node = *std::ranges::find(nodes_, changed, &Node::id);
    if (const auto status = core_.status_update(node)) node.status = *status;
    EXPECT_EQ(core_.status_update(node), std::nullopt);
  }

  Store store_;
  Liveness core_{store_, id(0)};
  Instant now_{1'000'000'000};
  WallTime wall_{1'800'000'000'000'000'000};
  std::vector<Node> nodes_;
  std::set<NodeId> up_;
};

TEST(EvictionBrake, HoldsMoreThanHalfOfTheNodesAndAtLeastThree) {
  SeededRng rng(1);
  for (size_t size = 2; size <= 12; ++size) {
    for (size_t silent = 1; silent < size; ++silent) {
      BrakeCluster cluster(size);
      cluster.pass(milliseconds(rng.below(5000)));
      // They stop within one heartbeat period.
      for (size_t i = size - silent; i < size; ++i) {
        cluster.stop(i);
        cluster.pass(milliseconds(rng.below(4000 / silent)));
      }
      cluster.pass(seconds(15));
      const char state = silent >= 3 && 2 * silent > size ? 'H' : 'D';
      EXPECT_EQ(cluster.states(), std::string(size - silent, 'R') + std::string(silent, state));
    }
  }
}

TEST(EvictionBrake, NodesThatDieOneAfterAnotherAreNotHeld) {
  BrakeCluster cluster(5);
  for (size_t i = 1; i < 5; ++i) {
    cluster.stop(i);
    cluster.pass(seconds(20));
  }
  EXPECT_EQ(cluster.states(), "RDDDD");
}

TEST(EvictionBrake, NodesThatAreLongGoneDoNotDiluteTheCount) {
  BrakeCluster cluster(8);
  cluster.stop(4, 4);
  cluster.pass(minutes(1));
  cluster.stop(1, 3);
  cluster.pass(seconds(15));
  EXPECT_EQ(cluster.states(), "RHHHDDDD");
}

TEST(EvictionBrake, HostsThatAnnouncedTheirShutdownAreNotHeld) {
  BrakeCluster cluster(4);
  for (size_t i = 1; i < 4; ++i) cluster.announce_shutdown(i);
  cluster.stop(1, 3);
  cluster.pass(seconds(15));
  EXPECT_EQ(cluster.states(), "RDDD");
}

TEST(EvictionBrake, TheHoldEndsAfterFiveMinutesWhoeverLeads) {
  BrakeCluster cluster(4);
  cluster.stop(1, 3);
  for (int i = 0; i < 5; ++i) {
    cluster.pass(minutes(1));
    cluster.elect();
  }
  cluster.pass(seconds(5));
  EXPECT_EQ(cluster.states(), "RHHH");
  cluster.pass(seconds(11));
  EXPECT_EQ(cluster.states(), "RDDD");
  cluster.pass(minutes(1));
  EXPECT_EQ(cluster.states(), "RDDD");
}

TEST(EvictionBrake, TheHoldEndsThirtySecondsAfterTheLatestReturnOnceMostAreBack) {
  BrakeCluster cluster(6);
  cluster.stop(1, 5);
  cluster.pass(seconds(20));
  cluster.start(1);
  cluster.start(2);
  cluster.pass(minutes(1));
  cluster.start(3);
  cluster.pass(seconds(25));
  cluster.start(4);
  cluster.pass(seconds(29));
  EXPECT_EQ(cluster.states(), "RRRRRH");
  cluster.pass(seconds(1));
  EXPECT_EQ(cluster.states(), "RRRRRD");
}

TEST(EvictionBrake, NodesThatAreMissingAfterAColdStartAreHeld) {
  BrakeCluster cluster(5);
  cluster.stop(2, 3);
  cluster.elect();
  cluster.pass(minutes(2));
  EXPECT_EQ(cluster.states(), "RRHHH");
}

TEST(EvictionBrake, ADrainEndsTheHoldForOneNodeAndTheSettingForAll) {
  BrakeCluster cluster(4);
  cluster.set_hold(minutes(30));
  cluster.stop(1, 3);
  cluster.pass(minutes(10));
  cluster.drain(3);
  EXPECT_EQ(cluster.states(), "RHHD");
  cluster.set_hold(Duration::zero());
  cluster.pass(milliseconds(100));
  EXPECT_EQ(cluster.states(), "RDDD");
}

TEST(EvictionBrake, ALimitOfZeroTurnsItOff) {
  BrakeCluster cluster(4);
  cluster.set_hold(Duration::zero());
  cluster.stop(1, 3);
  cluster.pass(seconds(15));
  EXPECT_EQ(cluster.states(), "RDDD");
}

}  // namespace
}  // namespace shoal::manager
