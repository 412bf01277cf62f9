#include "worker/service/peer_liveness.h"

#include <gtest/gtest.h>

#include "worker/service/backends.h"

namespace shoal::worker {
namespace {

class PeerLivenessTest : public ::testing::Test {
 protected:
  using Member = gossip::MemberState;

  static NodeId node(char letter) { return NodeId(std::string(kIdLength, letter)); }
  // The backend on node 'a' has the address 0.0.0.97, and so on.
  static ServiceView service_on(const std::string& nodes, uint32_t weight = 1) {
    ServiceView out;
    for (const char letter : nodes) {
      out.backends.insert({TaskId(std::string(1, letter)),
                           node(letter),
                           {{NetworkId(), {address(letter)}}},
                           weight});
    }
    return out;
  }
  static Ip address(char letter) { return Ip::v4(static_cast<uint32_t>(letter)); }
  PeerEffects gossip(char letter, Member state) {
    return liveness_.on_member({node(letter), {address(letter), 7946}, state}, managers_);
  }
  PeerState state(char letter) const { return liveness_.state(node(letter)); }

  const WallTime until_{1000};
  std::vector<manager::Node> managers_;
  PeerLiveness liveness_{node('s')};
};

TEST_F(PeerLivenessTest, AFailedNodeIsMissingUntilItReturns) {
  EXPECT_EQ(gossip('a', Member::kSuspect), PeerEffects());
  EXPECT_EQ(state('a'), PeerState::kAlive);
  EXPECT_EQ(gossip('a', Member::kFailed), PeerEffects{.missing = true});
  EXPECT_EQ(state('a'), PeerState::kFailed);
  EXPECT_EQ(liveness_.missing(), std::set{node('a')});
  EXPECT_EQ(gossip('a', Member::kAlive),
            (PeerEffects{.hurry_session = true, .missing = false, .await_endpoints = true}));
  EXPECT_EQ(state('a'), PeerState::kAlive);
}

TEST_F(PeerLivenessTest, BeaconsKeepAFailedNodeWhicheverComesFirst) {
  EXPECT_EQ(liveness_.on_beacons(node('a'), until_), PeerEffects());
  EXPECT_EQ(gossip('a', Member::kFailed), PeerEffects{.missing = false});
  gossip('b', Member::kFailed);
  EXPECT_EQ(liveness_.on_beacons(node('b'), until_), PeerEffects{.missing = false});
  EXPECT_EQ(state('a'), PeerState::kKept);
  EXPECT_EQ(state('b'), PeerState::kKept);
  EXPECT_EQ(liveness_.on_beacons(node('b'), std::nullopt), PeerEffects{.missing = true});
  EXPECT_EQ(liveness_.missing(), std::set{node('b')});
  EXPECT_FALSE(liveness_.kept().contains(node('b')));
}

TEST_F(PeerLivenessTest, ANodeThatLeftIsMissingDespiteBeaconsUntilItIsRemoved) {
  gossip('a', Member::kFailed);
  EXPECT_EQ(gossip('a', Member::kLeft), (PeerEffects{.missing = true, .drop_endpoints = true}));
  EXPECT_EQ(liveness_.on_beacons(node('a'), until_), PeerEffects());
  EXPECT_EQ(state('a'), PeerState::kAbsent);
  gossip('b', Member::kFailed);
  for (const char letter : {'a', 'b'}) {
    EXPECT_EQ(liveness_.on_removed(node(letter)),
              (PeerEffects{.missing = false, .drop_endpoints = true}));
    EXPECT_EQ(state(letter), PeerState::kAlive);
  }
}

TEST_F(PeerLivenessTest, DoubtsAManagerThatIsSuspectFailedOrMoved) {
  const HostPort control{address('m'), 2377};
  managers_.emplace_back().id = node('m');
  managers_.back().addresses.control = control;
  EXPECT_EQ(gossip('m', Member::kSuspect).doubt_manager, control);
  EXPECT_EQ(gossip('m', Member::kFailed).doubt_manager, control);
  EXPECT_EQ(gossip('m', Member::kAlive).doubt_manager, std::nullopt);
  EXPECT_EQ(gossip('a', Member::kFailed).doubt_manager, std::nullopt);
  const gossip::MemberInfo moved{node('m'), {address('x'), 7946}, Member::kAlive};
  EXPECT_EQ(liveness_.on_member(moved, managers_).doubt_manager, control);
  EXPECT_EQ(moved_control_address(moved, managers_), (HostPort{address('x'), 2377}));
}

TEST_F(PeerLivenessTest, ABackendsNodeThatGossipNeverFoundIsMissing) {
  const std::map<ServiceId, ServicePtr> services = {
      {ServiceId(), std::make_shared<const ServiceView>(service_on("sakx"))}};
  const std::vector<gossip::MemberInfo> members = {{node('a'), {}, Member::kAlive}};
  liveness_.on_beacons(node('k'), until_);
  EXPECT_EQ(liveness_.on_discovery_timeout(services, members), std::set{node('x')});
  EXPECT_EQ(state('x'), PeerState::kAbsent);
  EXPECT_TRUE(liveness_.on_discovery_timeout(services, members).empty());
}

TEST_F(PeerLivenessTest, BackendsOnMissingNodesAreLeftOutUnlessAllAreMissing) {
  ServiceView service = service_on("a");
  service.backends.merge(service_on("b", 2).backends);
  gossip('a', Member::kFailed);
  BackendAddresses selected = select_backends(service, NetworkId(), liveness_.missing());
  EXPECT_EQ(selected.usable, std::vector{address('b')});
  EXPECT_EQ(selected.weighted, (std::vector{address('b'), address('b')}));
  EXPECT_EQ(selected.missing, std::vector{address('a')});
  EXPECT_TRUE(has_reachable_backend(service, liveness_.missing()));
  gossip('b', Member::kLeft);
  selected = select_backends(service, NetworkId(), liveness_.missing());
  EXPECT_EQ(selected.usable, (std::vector{address('a'), address('b')}));
  EXPECT_TRUE(selected.missing.empty());
  EXPECT_FALSE(has_reachable_backend(service, liveness_.missing()));
}

TEST_F(PeerLivenessTest, BeaconsDoNotKeepANodeWhoseRunningDaemonStaysUnheard) {
  liveness_.on_beacons(node('a'), until_);
  EXPECT_EQ(liveness_.on_daemon_runs(node('a')), PeerEffects());
  gossip('a', Member::kFailed);
  EXPECT_EQ(liveness_.on_daemon_runs(node('a')), PeerEffects{.missing = true});
  liveness_.on_beacons(node('a'), until_);
  EXPECT_EQ(liveness_.missing(), std::set{node('a')});
  gossip('a', Member::kAlive);
  gossip('a', Member::kFailed);
  EXPECT_TRUE(liveness_.missing().empty()) << "the next stall is kept again";
}

}  // namespace
}  // namespace shoal::worker
