// Which host gets a node's session when two hosts have the node's state, in virtual time.
#include <gmock/gmock.h>

#include "manager/dispatcher/dispatcher_fixture.h"

namespace shoal::manager {
namespace {

class ClaimsTest : public DispatcherTest {
 protected:
  static constexpr StreamId kOriginal = 1;
  static constexpr StreamId kSecond = 2;

  ClaimsTest() {
    add_node('a');
    claim(kOriginal, 1, {.host_id = "original"});
  }

  void claim(StreamId stream, uint32_t address, HostClaim host) {
    dispatcher_.opened(stream, node_id('a'), now_);
    NodeDescription description;
    description.hostname = "host" + std::to_string(address);
    description.state_version = state_version();
    NodeAddresses addresses;
    addresses.gossip = HostPort{Ip::v4(0x0a000000U + address), 7946};
    dispatcher_.registered(stream, description, addresses, now_, std::move(host));
    pump();
  }
  static HostClaim copy() { return {.host_id = "copy", .unconfirmed = true}; }
  // The stream answers after a round trip of one second.
  void answer(StreamId stream) {
    advance(seconds(1));
    dispatcher_.heard(stream, now_);
    advance(kChallengeInterval);
  }
  bool admitted(StreamId stream) { return dispatcher_.node_of(stream) != nullptr; }
  bool refused(StreamId stream) {
    return closed_.contains(stream) && closed_[stream].code == ErrorClass::kAlreadyExists;
  }
  const Node& node() { return *store_.node(node_id('a')); }
};

TEST_F(ClaimsTest, ALiveOriginalKeepsItsSessionAndTheManagersWarnUntilTheCloneIsGone) {
  register_node(9, 'm');
  claim(kSecond, 2, copy());
  EXPECT_FALSE(told<HeartbeatAck>(kOriginal).empty());
  answer(kOriginal);
  EXPECT_TRUE(refused(kSecond));
  EXPECT_TRUE(told<Assignments>(kSecond).empty());
  EXPECT_TRUE(admitted(kOriginal));
  EXPECT_EQ(node().description.hostname, "host1");
  ASSERT_EQ(dispatcher_.health_of(node()).size(), 1U);
  EXPECT_THAT(dispatcher_.health_of(node())[0].cause, testing::HasSubstr("host2 at 10.0.0.2"));
  advance(kShareHealthInterval);
  for (const StreamId stream : {kOriginal, StreamId{9}}) {
    ASSERT_EQ(told<ClusterInfo>(stream).back().warnings.size(), 1U);
    EXPECT_EQ(told<ClusterInfo>(stream).back().warnings[0].code, "node-cloned");
  }
  dispatcher_.heard(9, now_);
  advance(kCloneWarningLife);
  EXPECT_TRUE(dispatcher_.health_of(node()).empty());
  EXPECT_TRUE(told<ClusterInfo>(9).back().warnings.empty());
}

TEST_F(ClaimsTest, ACloneBehindTheSameNatIsRefused) {
  claim(kSecond, 1, {.host_id = "same hardware, other boot"});
  answer(kOriginal);
  EXPECT_TRUE(refused(kSecond));
}

TEST_F(ClaimsTest, AMemorySnapshotAtAnotherAddressIsRefused) {
  claim(kSecond, 2, {.host_id = "original"});
  answer(kOriginal);
  EXPECT_TRUE(refused(kSecond));
}

TEST_F(ClaimsTest, ANodeThatMovedWaitsOnlyForTheChallenge) {
  claim(kSecond, 2, {.host_id = "original"});
  dispatcher_.gossiped(node_id('a'), now_ + seconds(1));  // It gossips from its new address.
  advance(kChallengeTime + kChallengeInterval);
  EXPECT_TRUE(admitted(kSecond));
  EXPECT_EQ(node().addresses.gossip.value_or(HostPort()).ip.str(), "10.0.0.2");
  EXPECT_TRUE(dispatcher_.health_of(node()).empty());
}

TEST_F(ClaimsTest, ARestartAtANewAddressDoesNotWait) {
  dispatcher_.closed(kOriginal, now_);
  claim(kSecond, 2, {.host_id = "rebooted"});
  EXPECT_TRUE(admitted(kSecond));
}

TEST_F(ClaimsTest, GossipProtectsTheOriginalAfterAnElection) {
  dispatcher_.step_down(unavailable("another leads"));
  dispatcher_.become_leader(now_);
  claim(kSecond, 2, copy());
  advance(seconds(1));
  dispatcher_.gossiped(node_id('a'), now_);
  advance(kChallengeInterval);
  EXPECT_TRUE(refused(kSecond));
}

TEST_F(ClaimsTest, AnOriginalThatRestartsWinsAgainstAWaitingCopy) {
  dispatcher_.closed(kOriginal, now_);
  claim(kSecond, 2, copy());
  advance(seconds(4));
  claim(3, 1, {.host_id = "original"});
  advance(kChallengeInterval);
  EXPECT_TRUE(admitted(3));
  EXPECT_TRUE(refused(kSecond));
}

TEST_F(ClaimsTest, AKnownCloneIsNeverAdmitted) {
  dispatcher_.closed(kOriginal, now_);
  advance(seconds(60));
  claim(kSecond, 2, {.host_id = "copy", .clone = true});
  EXPECT_TRUE(refused(kSecond));
}

TEST_F(ClaimsTest, ARefusedHostWaitsUntilTheNodeIsDown) {
  dispatcher_.closed(kOriginal, now_);
  claim(kSecond, 2, {.host_id = "twin", .refused = true});
  EXPECT_TRUE(refused(kSecond));
  advance(seconds(15));
  claim(3, 2, {.host_id = "twin", .refused = true});
  advance(kChallengeTime + kChallengeInterval);
  EXPECT_TRUE(admitted(3));
}

TEST_F(ClaimsTest, ARestoredCopyTakesOverButYieldsToTheOriginalAtFirst) {
  dispatcher_.closed(kOriginal, now_);
  claim(kSecond, 2, copy());
  advance(kMaxWaitForOriginal + kChallengeInterval);
  ASSERT_TRUE(admitted(kSecond));
  EXPECT_EQ(told<Registered>(kSecond).size(), 1U);
  claim(3, 1, {.host_id = "original"});
  EXPECT_TRUE(admitted(3));
  EXPECT_TRUE(refused(kSecond));
}

TEST_F(ClaimsTest, AnEstablishedCopyKeepsTheSession) {
  dispatcher_.closed(kOriginal, now_);
  claim(kSecond, 2, {.host_id = "copy", .probation = seconds(1)});
  advance(seconds(2));
  claim(3, 1, {.host_id = "original"});
  answer(kSecond);
  EXPECT_TRUE(refused(3));
  EXPECT_TRUE(admitted(kSecond));
}

TEST_F(ClaimsTest, RemovingTheNodeEndsItsClaims) {
  claim(kSecond, 2, copy());
  apply(control::propose(store_, RemoveNode{node_id('a'), true}, draw()));
  advance(seconds(10));
  EXPECT_EQ(closed_[kSecond].code, ErrorClass::kPermissionDenied);
}

}  // namespace
}  // namespace shoal::manager
