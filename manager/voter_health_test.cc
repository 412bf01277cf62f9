#include "manager/voter_health.h"

#include <gtest/gtest.h>

namespace shoal::manager {
namespace {

std::string code_of_warning(const std::optional<HealthWarning>& warning) {
  return warning ? warning->code.name() : "none";
}

TEST(VoterHealth, AManagerWarnsAboutItsOwnMember) {
  raft::RaftStatus status;
  EXPECT_EQ(code_of_warning(own_raft_warning(status, "h3")), "none");
  EXPECT_EQ(own_raft_state(status), "");
  status.recovering = true;
  EXPECT_EQ(code_of_warning(own_raft_warning(status, "h3")), "manager-rolled-back");
  EXPECT_NE(own_raft_state(status), "");
  status.diverged = true;
  EXPECT_EQ(code_of_warning(own_raft_warning(status, "h3")), "manager-diverged");
  status.halted = true;
  EXPECT_EQ(code_of_warning(own_raft_warning(status, "h3")), "manager-halted");
}

TEST(VoterHealth, AManagerNamesItselfOnceWhenItsDiskStalls) {
  for (const bool log : {true, false}) {
    const auto warning = own_raft_warning({.log_stalled = log, .tables_stalled = !log}, "h3");
    ASSERT_EQ(code_of_warning(warning), "manager-stalled");
    EXPECT_NE(warning->cause.find("h3"), std::string::npos);
    EXPECT_NE(warning->cause.find(log ? "raft log" : "tables"), std::string::npos);
  }
  const raft::MemberStatus self{.leader = true, .health = raft::MemberHealth::kStalled};
  EXPECT_EQ(code_of_warning(member_warning(self, "h3", true)), "none");
}

TEST(VoterHealth, TheLeaderWarnsOnlyAboutLastingAndUnexplainedSilence) {
  raft::MemberStatus member;
  member.health = raft::MemberHealth::kSilent;
  member.silence = kSilenceWarningDelay / 2;
  EXPECT_EQ(code_of_warning(member_warning(member, "h3", true)), "none");
  member.silence = kSilenceWarningDelay;
  EXPECT_EQ(code_of_warning(member_warning(member, "h3", false)), "none");
  EXPECT_EQ(code_of_warning(member_warning(member, "h3", true)), "manager-stalled");
  member.health = raft::MemberHealth::kRecovering;
  EXPECT_EQ(code_of_warning(member_warning(member, "h3", true)), "none");
  member.health = raft::MemberHealth::kStalled;
  EXPECT_EQ(code_of_warning(member_warning(member, "h3", false)), "manager-stalled");
}

}  // namespace
}  // namespace shoal::manager
