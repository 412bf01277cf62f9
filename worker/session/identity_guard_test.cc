#include "worker/session/identity_guard.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

using OriginKind = StateOrigin::Kind;
constexpr Instant kBoot{1'000'000'000};

IdentityGuard guard_for(OriginKind kind) { return {{kind, "host", {}}, false, kBoot}; }
std::string code_of(const IdentityGuard& guard) {
  return guard.warning().value_or(HealthWarning()).code.name();
}

TEST(IdentityGuard, ARestartWaitsForNobody) {
  const IdentityGuard guard = guard_for(OriginKind::kThisBoot);
  EXPECT_EQ(guard.standing(), Standing());
  EXPECT_TRUE(guard.claim(kBoot).is_original());
}

TEST(IdentityGuard, AfterARebootGossipStartsWithoutManagersToo) {
  IdentityGuard guard = guard_for(OriginKind::kEarlierBoot);
  EXPECT_FALSE(guard.standing().may_gossip);
  EXPECT_TRUE(guard.standing().may_manage);
  EXPECT_EQ(guard.next_deadline(), kBoot + IdentityGuard::kRebootHold);
  guard.tick(guard.next_deadline());
  EXPECT_EQ(guard.standing(), Standing());
}

TEST(IdentityGuard, ACopyGossipsOnlyOnceItIsAccepted) {
  IdentityGuard guard = guard_for(OriginKind::kOtherHost);
  guard.on_checking(kBoot + std::chrono::seconds(4));
  guard.tick(kBoot + IdentityGuard::kManagerHold);
  EXPECT_FALSE(guard.standing().may_manage) << "a leader is still checking";
  const Instant later = kBoot + std::chrono::hours(2);
  guard.tick(later);
  EXPECT_TRUE(guard.standing().may_manage);
  EXPECT_FALSE(guard.standing().may_gossip);
  EXPECT_EQ(code_of(guard), "identity-unconfirmed");
  guard.on_accepted(later);
  EXPECT_TRUE(guard.standing().may_gossip);
  EXPECT_EQ(code_of(guard), "");
  EXPECT_EQ(guard.claim(later).probation, manager::kCopyProbation);
}

TEST(IdentityGuard, ACopiedManagerJoinsRaftSoonerWhenTheOthersNeedIt) {
  IdentityGuard guard({OriginKind::kOtherHost, "host", {}}, true, kBoot);
  EXPECT_EQ(guard.next_deadline(), kBoot + IdentityGuard::kIsolatedManagerHold);
  guard.on_leaderless(kBoot);
  guard.on_leaderless(kBoot + std::chrono::seconds(1));
  EXPECT_EQ(guard.next_deadline(), kBoot + IdentityGuard::kManagerHold);
}

TEST(IdentityGuard, ARefusedCopyStaysAClone) {
  IdentityGuard guard = guard_for(OriginKind::kOtherHost);
  guard.on_refused("reason", kBoot);
  guard.tick(kBoot + std::chrono::hours(2));
  guard.on_accepted(kBoot);
  EXPECT_EQ(guard.standing(), (Standing{false, false, false, true}));
  EXPECT_EQ(code_of(guard), "clone-refused");
}

TEST(IdentityGuard, AnOriginalToleratesOneRefusalAndRecoversFromMore) {
  IdentityGuard guard = guard_for(OriginKind::kThisBoot);
  guard.on_accepted(kBoot);
  guard.on_refused("reason", kBoot);
  EXPECT_TRUE(guard.standing().may_gossip);
  guard.on_refused("reason", kBoot);
  EXPECT_EQ(guard.standing(), (Standing{false, false, false, false}));
  EXPECT_TRUE(guard.claim(kBoot).refused);
  guard.on_accepted(kBoot);
  EXPECT_EQ(guard.standing(), (Standing{true, true, true, false}));
}

}  // namespace
}  // namespace shoal::worker
