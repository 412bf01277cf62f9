#include "manager/recovery/verdict.h"

#include <gtest/gtest.h>

namespace shoal::manager {
namespace {

TEST(Verdict, AQuorumYieldsUnlessItHasChanges) {
  EXPECT_EQ(decide({.speaks_for_quorum = true}), Verdict::kYield);
  EXPECT_EQ(decide({.speaks_for_quorum = true, .has_changes = true}), Verdict::kHold);
}

TEST(Verdict, AFollowerWaitsForItsLeaderWhateverItHolds) {
  EXPECT_EQ(decide({}), Verdict::kUndecided);
  EXPECT_EQ(decide({.has_changes = true}), Verdict::kUndecided);
}

TEST(Verdict, AManagerWithoutAQuorumYieldsAfterItsPatience) {
  for (const bool changes : {false, true}) {
    const Duration patience = changes ? kYieldPatienceWithChanges : kYieldPatience;
    EXPECT_EQ(decide({.has_changes = changes, .without_quorum = patience - Duration(1)}),
              Verdict::kUndecided);
    EXPECT_EQ(decide({.has_changes = changes, .without_quorum = patience}), Verdict::kYield);
  }
}

TEST(Verdict, ManagersInUseGoOnBesideARestore) {
  using enum UseSinceRestore::Workers;
  const auto verdict = [](UseSinceRestore use, bool has_changes) {
    return decide({.speaks_for_quorum = true, .has_changes = has_changes, .use = use});
  };
  for (const bool changes : {false, true}) {
    const Verdict lost = changes ? Verdict::kHold : Verdict::kYield;
    EXPECT_EQ(verdict({.workers = kPresent}, changes), Verdict::kGoOn);
    EXPECT_EQ(verdict({.workers = kGone, .has_write = true}, changes), Verdict::kGoOn);
    EXPECT_EQ(verdict({.workers = kNone, .ran_through = true}, changes), Verdict::kGoOn);
    EXPECT_EQ(verdict({.workers = kExpected}, changes), Verdict::kUndecided);
    EXPECT_EQ(verdict({.workers = kSilent}, changes), Verdict::kUndecided);
    EXPECT_EQ(verdict({.workers = kGone, .ran_through = true}, changes), lost);
    EXPECT_EQ(verdict({.workers = kNone}, changes), lost);
  }
}

TEST(Verdict, OnlyAUsersChangeCountsAsUse) {
  EXPECT_TRUE(is_undated_change(RemoveService{}));
  EXPECT_TRUE(is_undated_change(UpdateNode{.spec = NodeSpec{}}));
  EXPECT_FALSE(is_undated_change(UpdateNode{.status = NodeStatus{}}));
  EXPECT_FALSE(is_undated_change(ChangeTasks{}));
}

TEST(Verdict, OnlyTheOperatorEndsAHold) {
  EXPECT_EQ(decide({.known = Verdict::kHold, .without_quorum = std::chrono::hours(1000)}),
            Verdict::kHold);
  EXPECT_EQ(decide({.known = Verdict::kHold, .speaks_for_quorum = true}), Verdict::kHold);
  EXPECT_EQ(decide({.known = Verdict::kYield, .speaks_for_quorum = true, .has_changes = true}),
            Verdict::kYield);
}

TEST(Verdict, HoldingManagersRecordOnlyWhatNodesReport) {
  EXPECT_TRUE(is_status_report(UpdateNode{.status = NodeStatus{}}));
  EXPECT_TRUE(is_status_report(ReportTasks{}));
  EXPECT_FALSE(is_status_report(UpdateNode{.spec = NodeSpec{}}));
  EXPECT_FALSE(is_status_report(ChangeTasks{}));
  EXPECT_FALSE(is_status_report(CreateFile{}));
}

}  // namespace
}  // namespace shoal::manager
