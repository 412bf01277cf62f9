#include "worker/service/floating_ip/obstacles.h"

#include <gtest/gtest.h>

#include "worker/service/floating_ip/candidacy.h"
#include "worker/service/floating_ip/stale_holders.h"

namespace shoal::worker {
namespace {

using namespace std::chrono_literals;

// The service publishes two ports, and has its only task on another node.
class FloatingIpObstacleTest : public testing::Test {
 protected:
  static constexpr uint8_t kTcp = 6;
  static constexpr FloatingIpFitness kAllPorts{1, true, 0};
  static constexpr FloatingIpFitness kSomePorts{0, true, 0};
  static constexpr FloatingIpFitness kNoPort{0, false, 0};

  FloatingIpObstacleTest() {
    web_.floating = {ip4_, ip6_};
    web_.ports = {{.target = 80, .published = 8080}, {.target = 80, .published = 8081}};
    web_.backends.insert({.node = peer_});
  }

  FloatingIpObstacles found() const { return find_obstacles({&web_}, mesh_, {}, reach_); }
  FloatingIpFitness fitness(const Ip& address) const {
    const FloatingIpNode node{.self = reach_.self, .has_mesh = true, .nodes = 3};
    return floating_ip_wishes({&web_}, node, {}, found()).at(address).candidacy.fitness;
  }
  // Returns whether the damper reports an obstacle after `time` in the present condition.
  bool reported_after(Duration time, bool holds) {
    FloatingIpObstacles reported;
    for (const Instant end = now_ + time; now_ < end; now_ = now_ + 250ms) {
      reported = damper_.update(found(), holds ? std::set{ip4_} : std::set<Ip>(), now_);
    }
    return reported.contains({ip4_, web_.id});
  }

  const Ip ip4_ = Ip::v4(1);
  const Ip ip6_ = *Ip::parse("fd00::1");
  const NodeId peer_{"peer"};
  ServiceView web_;
  MeshCondition mesh_{NetworkId("ingress")};
  PeerReach reach_{NodeId("self"), {{mesh_.network, PathTransport::kVxlan}}};
  ObstacleDamper damper_;
  Instant now_{1'000'000'000};
};

TEST_F(FloatingIpObstacleTest, OneUsablePathToATaskIsEnough) {
  EXPECT_EQ(fitness(ip4_), kAllPorts) << "an unproven path is no obstacle";
  reach_.set({peer_, PathTransport::kVxlan}, Reachability::kUnreachable);
  EXPECT_EQ(fitness(ip4_), kNoPort);
  web_.backends.insert({TaskId("local"), reach_.self, {}});
  EXPECT_EQ(fitness(ip4_), kAllPorts);
  web_.backends.clear();
  EXPECT_TRUE(found().empty());
}

TEST_F(FloatingIpObstacleTest, APortCountsOnlyAtItsAddressAndInItsFamily) {
  mesh_.faults.taken = {{Family::kV4, kTcp, 8081}};
  EXPECT_EQ(fitness(ip4_), kSomePorts);
  EXPECT_EQ(fitness(ip6_), kAllPorts);
  mesh_.firewalled = {{ip4_, kTcp, 8080, 80}};
  EXPECT_EQ(fitness(ip4_), kNoPort);
  mesh_.firewalled.clear();
  web_.ports.back().address = Ip::v4({127, 0, 0, 1});
  EXPECT_EQ(fitness(ip4_), kAllPorts);
}

TEST_F(FloatingIpObstacleTest, TheFaultsOfTheHostAffectWhatTheyBreak) {
  mesh_.faults = {.unconfigured = true};
  EXPECT_EQ(fitness(ip4_), kNoPort);
  mesh_.faults = {.ipv4_only = true};
  EXPECT_EQ(fitness(ip4_), kAllPorts);
  EXPECT_EQ(fitness(ip6_), kNoPort);
  mesh_.faults = {.unfiltered = true};
  EXPECT_EQ(fitness(ip4_), kAllPorts);
  web_.policy.published = "192.0.2.0/24";
  EXPECT_EQ(fitness(ip4_), kNoPort);
  mesh_.faults = {};
  mesh_.unforwarded = {ip4_};
  EXPECT_EQ(fitness(ip4_), kNoPort);
  EXPECT_EQ(fitness(ip6_), kAllPorts);
}

TEST_F(FloatingIpObstacleTest, AHolderReportsOnlyALastingObstacleAndItsEndImmediately) {
  for (int flaps = 0; flaps < 5; ++flaps) {
    mesh_.faults.unconfigured = true;
    EXPECT_FALSE(reported_after(3s, true));
    mesh_.faults.unconfigured = false;
    EXPECT_FALSE(reported_after(1s, true));
  }
  mesh_.faults.unconfigured = true;
  EXPECT_TRUE(reported_after(5s, true));
  mesh_.faults.unconfigured = false;
  EXPECT_FALSE(reported_after(250ms, true));
}

TEST_F(FloatingIpObstacleTest, AStandbyReportsAnObstacleImmediatelyAndItsEndLate) {
  for (int flaps = 0; flaps < 5; ++flaps) {
    mesh_.faults.unconfigured = true;
    EXPECT_TRUE(reported_after(250ms, false));
    mesh_.faults.unconfigured = false;
    EXPECT_TRUE(reported_after(4s, false));
  }
  EXPECT_FALSE(reported_after(2s, false));
}

TEST_F(FloatingIpObstacleTest, AHolderWithoutItsDaemonIsOutbidOnceItsTablesAreStale) {
  PeerLiveness liveness(reach_.self);
  StaleHolders stale;
  const NodeId holder("holder");
  const auto is_outbid = [&](const NodeId& held_by) {
    FloatingIpNode node{.self = reach_.self, .has_mesh = true, .nodes = 3};
    node.stale_holders = stale.update({&web_}, {{.address = ip4_, .holder = held_by}}, liveness);
    return floating_ip_wishes({&web_}, node, {}).at(ip4_).candidacy.fitness > kAllPorts;
  };
  EXPECT_FALSE(is_outbid(holder));
  web_.backends = {{TaskId("first"), peer_, {}}};
  EXPECT_FALSE(is_outbid(holder)) << "a running daemon follows the service";
  liveness.on_member({holder, {}, gossip::MemberState::kFailed}, {});
  EXPECT_FALSE(is_outbid(holder));
  web_.backends.insert({TaskId("second"), peer_, {}});
  EXPECT_FALSE(is_outbid(holder)) << "the task that it knows still serves";
  web_.ports.push_back({.target = 80, .published = 8082});
  EXPECT_TRUE(is_outbid(holder));
  web_.ports.pop_back();
  web_.backends.erase(web_.backends.begin());
  EXPECT_TRUE(is_outbid(holder));
  EXPECT_TRUE(is_outbid({})) << "the takeover is under way";
  EXPECT_FALSE(is_outbid(peer_));
}

}  // namespace
}  // namespace shoal::worker
