#include "worker/assembly/participation.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

struct ParticipationTest : testing::Test {
  using Will = FloatingIpCandidacy::Will;

  Participation node{.availability = manager::Availability::kActive,
                     .is_shutting_down = [] { return false; }};
};

TEST(AuthorityTest, ACloneWithdrawsNothing) {
  using enum StateOrigin::Kind;
  EXPECT_EQ(authority_of(kOtherHost, true), Authority::kNone);
  EXPECT_EQ(authority_of(kEarlierBoot, false), Authority::kNone);
  EXPECT_EQ(authority_of(kEarlierBoot, true), Authority::kUnconfirmed);
  EXPECT_EQ(authority_of(kThisBoot, false), Authority::kConfirmed);
}

TEST_F(ParticipationTest, TheAvailabilityDecidesAboutFloatingIps) {
  EXPECT_EQ(node.floating_ip_will(), Will::kTake);
  node.availability = manager::Availability::kPause;
  EXPECT_EQ(node.floating_ip_will(), Will::kKeep);
  node.availability = manager::Availability::kDrain;
  EXPECT_EQ(node.floating_ip_will(), Will::kListen);
  node.availability.reset();
  EXPECT_EQ(node.floating_ip_will(), Will::kListen);
}

TEST_F(ParticipationTest, ARefusedOrLeavingNodeGivesUpOnlyItsFloatingIps) {
  for (const bool refused : {false, true}) {
    node.refused = refused;
    node.leaving = !refused;
    EXPECT_EQ(node.floating_ip_will(), Will::kListen);
    EXPECT_TRUE(node.wants_keeping(true));
    EXPECT_TRUE(node.owns_tasks());
  }
}

TEST_F(ParticipationTest, AHostThatShutsDownOffersNothing) {
  node.is_shutting_down = [] { return true; };
  EXPECT_EQ(node.floating_ip_will(), Will::kListen);
  EXPECT_FALSE(node.wants_keeping(true));
}

TEST_F(ParticipationTest, APossibleCloneIsSilentAndACertainOneHasNoTasks) {
  node.standing.may_gossip = false;
  EXPECT_EQ(node.floating_ip_will(), Will::kListen);
  EXPECT_FALSE(node.wants_keeping(true));
  EXPECT_TRUE(node.owns_tasks());
  node.standing.clone = true;
  EXPECT_FALSE(node.owns_tasks());
}

TEST_F(ParticipationTest, AnEmptyNodeIsNotKeptAndReadsNoFile) {
  node.is_shutting_down = nullptr;
  EXPECT_FALSE(node.wants_keeping(false));
}

TEST_F(ParticipationTest, AHostThatRebootedAtAnotherAddressMayBeACloneUntilItIsAccepted) {
  const auto rebooted = StateOrigin::Kind::kEarlierBoot;
  EXPECT_TRUE(may_be_clone({}, authority_of(rebooted, false)));
  EXPECT_FALSE(may_be_clone({.accepted = true}, authority_of(rebooted, false)));
  EXPECT_FALSE(may_be_clone({}, authority_of(rebooted, true)));
  EXPECT_FALSE(may_be_clone({}, authority_of(StateOrigin::Kind::kThisBoot, false)));
}

TEST_F(ParticipationTest, APossibleCloneOrARemovedNodeUsesNoStoredLease) {
  node.standing = {};
  EXPECT_EQ(lease_trust(node, Authority::kUnconfirmed, false), LeaseTrust::kTrusted);
  EXPECT_EQ(lease_trust(node, Authority::kNone, false), LeaseTrust::kUnconfirmed);
  node.standing.may_gossip = false;
  EXPECT_EQ(lease_trust(node, Authority::kUnconfirmed, false), LeaseTrust::kUnconfirmed);
  node.standing.accepted = true;
  EXPECT_EQ(lease_trust(node, Authority::kNone, false), LeaseTrust::kTrusted);
  node.refused = true;
  EXPECT_EQ(lease_trust(node, Authority::kConfirmed, false), LeaseTrust::kUnconfirmed);
  EXPECT_EQ(lease_trust(node, Authority::kConfirmed, true), LeaseTrust::kRemoved);
}

}  // namespace
}  // namespace shoal::worker
