// Rollbacks and stalled members, with groups of cores on a network that the test controls.
#include "raft/core/recovery.h"

#include <gtest/gtest.h>

#include <set>

#include "raft/core/core.h"

namespace shoal::raft {
namespace {

class RecoveryTest : public ::testing::Test {
 protected:
  static constexpr Duration kStep = std::chrono::milliseconds(100);

  // Member 1 leads afterwards.
  void form_group(RaftId size) {
    InitialState initial;
    initial.hard_state = {.term = 1, .vote = 0, .commit = 1};
    initial.snapshot = {.index = 1, .term = 1, .members = {}};
    initial.offset = initial.offset_term = initial.applied = 1;
    for (RaftId id = 1; id <= size; ++id) {
      initial.snapshot.members.push_back({id, "n" + std::to_string(id), false});
    }
    for (RaftId id = 1; id <= size; ++id) start_from(id, initial);
    core(1).campaign(now_);
    exchange();
    ASSERT_EQ(core(1).role(), Role::kLeader);
  }
  void start_from(RaftId id, InitialState files) {
    CoreConfig config;
    config.id = id;
    disks_[id] = files;
    cores_[id] = std::move(*Core::create(config, std::move(files), rng_, now_));
  }
  Core& core(RaftId id) { return *cores_.at(id); }
  MemberHealth health(RaftId id) { return core(1).health(id, now_); }
  void write(RaftId leader = 1) {
    ASSERT_TRUE(core(leader).propose("x", now_));
    exchange();
  }
  // The member loses two acknowledged entries.
  void roll_back(RaftId id) {
    const InitialState copy = disks_.at(id);
    write();
    write();
    start_from(id, copy);
  }
  void run_steps(int steps) {
    for (int i = 0; i < steps; ++i) {
      now_ = now_ + kStep;
      for (auto& [id, member] : cores_) member->tick(now_);
      exchange();
    }
  }
  // Delivers messages until there are none, and fails if members answer each other without end.
  void exchange() {
    for (int round = 0; round < 100; ++round) {
      bool idle = true;
      for (const auto& [id, member] : cores_) idle = !take_round(id) && idle;
      if (idle) return;
    }
    FAIL() << "the members spin";
  }
  bool take_round(RaftId id) {
    Effects effects = core(id).take_effects();
    if (effects.empty()) return false;
    if (effects.persist_seq != 0 && !stalled_disks_.contains(id)) save(id, effects);
    if (stalled_disks_.contains(id)) effects.messages.clear();
    for (const RaftId to : effects.snapshot_requests) {
      if (snapshots_fail_) core(id).report_snapshot(to, false, now_);
    }
    for (Message& message : effects.early_messages) deliver(std::move(message));
    for (Message& message : effects.messages) deliver(std::move(message));
    return true;
  }
  void save(RaftId id, const Effects& effects) {
    InitialState& disk = disks_.at(id);
    disk.hard_state = *effects.hard_state;
    if (!effects.entries.empty()) disk.entries.resize(effects.entries[0].index - disk.offset - 1);
    disk.entries.insert(disk.entries.end(), effects.entries.begin(), effects.entries.end());
    core(id).persisted(effects.persist_seq, now_);
  }
  void deliver(Message message) {
    if (cut_.contains(message.from) || cut_.contains(message.to)) return;
    history_.push_back(message);
    const RaftId to = message.to;
    core(to).receive(std::move(message), now_);
  }
  RaftId leader() {
    for (const auto& [id, member] : cores_) {
      if (member->role() == Role::kLeader && !cut_.contains(id)) return id;
    }
    return 0;
  }
  void expect_recovered(RaftId id) {
    ASSERT_NE(leader(), 0U);
    EXPECT_FALSE(core(id).recovery().active());
    EXPECT_NE(disks_.at(id).hard_state.vote, kAbstain);
    EXPECT_EQ(disks_.at(id).entries, disks_.at(leader()).entries);
    EXPECT_EQ(core(leader()).health(id, now_), MemberHealth::kOk);
  }

  SeededRng rng_{1};
  Instant now_{1'000'000'000};
  std::map<RaftId, std::unique_ptr<Core>> cores_;
  std::map<RaftId, InitialState> disks_;
  std::set<RaftId> cut_;
  std::set<RaftId> stalled_disks_;
  bool snapshots_fail_ = false;  // Otherwise a transfer never ends.
  std::vector<Message> history_;
};

TEST_F(RecoveryTest, AFollowerOfAnIdleLeaderRecoversAndCountsAgain) {
  form_group(3);
  roll_back(3);
  run_steps(1);
  EXPECT_EQ(health(3), MemberHealth::kRecovering);
  run_steps(3);
  expect_recovered(3);
  cut_ = {2};
  write();
  EXPECT_EQ(core(1).log().committed(), core(1).log().last_index());
}

TEST_F(RecoveryTest, ItDoesNotElectAMemberThatLacksWhatItForgot) {
  form_group(3);
  cut_ = {2};
  roll_back(3);
  now_ = now_ + kStep;
  core(1).tick(now_);
  take_round(1);
  cut_ = {1};
  exchange();
  start_from(3, disks_.at(3));
  run_steps(50);
  EXPECT_EQ(leader(), 0U);
  cut_.clear();
  run_steps(50);
  expect_recovered(3);
}

TEST_F(RecoveryTest, ADeposedLeaderCommitsAndReadsNothingWithIt) {
  form_group(3);
  const InitialState copy = disks_.at(3);
  write();
  cut_ = {1};
  core(2).forget_leader();
  core(3).forget_leader();
  core(2).campaign(now_);
  exchange();
  write(2);
  cut_ = {2};
  start_from(3, copy);
  run_steps(1);
  const Index committed = core(1).log().committed();
  write();
  ASSERT_TRUE(core(1).read_index(1, now_));
  take_round(1);
  take_round(3);
  EXPECT_TRUE(core(1).take_effects().reads.empty());
  run_steps(15);
  EXPECT_EQ(core(1).log().committed(), committed);
  EXPECT_NE(core(1).role(), Role::kLeader);
}

TEST_F(RecoveryTest, AFormerLeaderDoesNotCommitItsOverwrittenEntries) {
  form_group(3);
  cut_ = {1};
  for (int i = 0; i < 5; ++i) write();
  const InitialState copy = disks_.at(1);
  run_steps(30);
  const RaftId next = leader();
  cut_.clear();
  run_steps(2);
  start_from(1, copy);
  run_steps(1);
  write(next);
  EXPECT_TRUE(core(1).recovery().active());
  EXPECT_EQ(core(1).log().term(core(1).log().committed()),
            core(next).log().term(core(1).log().committed()));
  run_steps(3);
  expect_recovered(1);
}

TEST_F(RecoveryTest, AFormerLeaderIsNotElectedTwiceInOneTerm) {
  form_group(3);
  Message ask{.type = MessageType::kPreVote, .from = 1, .to = 2, .term = core(2).term()};
  ask.index = core(2).log().last_index();
  ask.log_term = core(2).log().last_term();
  core(2).receive(ask, now_);
  EXPECT_TRUE(core(2).take_effects().messages.at(0).reject);
}

TEST_F(RecoveryTest, OneOfTwoVotersRecoversEvenIfTheOtherRestarts) {
  form_group(2);
  roll_back(2);
  run_steps(1);
  ASSERT_TRUE(core(2).recovery().active());
  start_from(1, disks_.at(1));
  run_steps(30);
  expect_recovered(2);
}

TEST_F(RecoveryTest, ASecondRollbackDuringTheRecoveryIsDetected) {
  form_group(3);
  const InitialState copy = disks_.at(3);
  roll_back(3);
  run_steps(1);
  start_from(3, copy);
  run_steps(1);
  EXPECT_TRUE(core(3).recovery().active());
  run_steps(3);
  expect_recovered(3);
}

TEST_F(RecoveryTest, ReplayedMessagesStartNoRecovery) {
  form_group(3);
  roll_back(3);
  run_steps(4);
  const Index last = core(1).log().last_index();
  const std::vector<Message> replayed = history_;
  for (const Message& message : replayed) {
    deliver(message);
    exchange();
    ASSERT_FALSE(core(3).recovery().active());
    ASSERT_EQ(health(3), MemberHealth::kOk);
  }
  EXPECT_EQ(core(1).log().last_index(), last);
}

TEST_F(RecoveryTest, AFollowerThatRejectsEveryAppendIsStalledAndNothingSpins) {
  form_group(3);
  roll_back(3);
  // The follower answers each heartbeat, and rejects each append.
  cut_ = {3};
  write();
  const Index match = core(1).progress().at(3).match;
  for (int i = 0; i < 60; ++i) {
    run_steps(1);
    Message answer{.type = MessageType::kHeartbeatResp, .from = 3, .to = 1, .term = core(1).term()};
    core(1).receive(answer, now_);
    exchange();
    answer.type = MessageType::kAppendResp;
    answer.reject = true;
    answer.index = match;
    answer.reject_hint = match - 2;
    core(1).receive(answer, now_);
    if (i > 0) {
      ASSERT_TRUE(core(1).take_effects().early_messages.empty());
    }
  }
  EXPECT_EQ(health(3), MemberHealth::kStalled);
}

TEST_F(RecoveryTest, AMemberThatCommittedOtherEntriesIsStalled) {
  form_group(3);
  InitialState forked = disks_.at(3);
  write();
  forked.entries = {{.term = 1, .index = 2, .data = "other"}};
  forked.hard_state.commit = 2;
  start_from(3, forked);
  run_steps(70);
  EXPECT_TRUE(core(3).recovery().diverged());
  EXPECT_EQ(health(3), MemberHealth::kStalled);
  EXPECT_LE(core(1).log().last_index(), 5U) << "the leader appends barriers without end";
}

TEST_F(RecoveryTest, ACopyThatLedAloneIsNeverTrusted) {
  form_group(3);
  InitialState alone = disks_.at(3);
  alone.snapshot.members = {{3, "n3", false}};
  alone.hard_state = {.term = 1, .vote = 0, .commit = 1};
  alone.entries.clear();
  write();
  // Both logs get entries 2 and 3 in term 2, but with different content.
  start_from(3, alone);
  core(3).campaign(now_);
  exchange();
  ASSERT_TRUE(core(3).propose("other", now_));
  exchange();
  run_steps(1);
  start_from(3, disks_.at(3));
  run_steps(70);
  EXPECT_TRUE(core(3).recovery().diverged());
  EXPECT_EQ(core(3).role(), Role::kFollower);
  EXPECT_EQ(health(3), MemberHealth::kStalled);
}

TEST_F(RecoveryTest, AStalledDiskIsNotOkOnAFollowerOrOnTheLeader) {
  form_group(4);  // The other two have no quorum, so the stalled leader stays.
  stalled_disks_ = {1, 3};
  run_steps(100);
  EXPECT_EQ(health(3), MemberHealth::kOk) << "it lacks nothing";
  write();
  run_steps(40);
  EXPECT_EQ(health(1), MemberHealth::kOk);
  EXPECT_EQ(health(3), MemberHealth::kOk);
  run_steps(11);
  EXPECT_EQ(health(1), MemberHealth::kStalled);
  EXPECT_EQ(health(2), MemberHealth::kOk);
  EXPECT_EQ(health(3), MemberHealth::kStalled);
}

TEST_F(RecoveryTest, AMemberThatReturnsIsNotStalled) {
  form_group(3);
  cut_ = {3};
  write();
  run_steps(100);
  cut_.clear();
  stalled_disks_ = {3};
  run_steps(10);
  EXPECT_EQ(health(3), MemberHealth::kSilent);
  stalled_disks_.clear();
  start_from(3, disks_.at(3));
  run_steps(1);
  EXPECT_EQ(health(3), MemberHealth::kOk);
}

TEST_F(RecoveryTest, ALongSnapshotIsProgressAndFailingSnapshotsAreNot) {
  form_group(3);
  cut_ = {3};
  write();
  write();
  core(1).compact(core(1).log().applied());
  cut_.clear();
  run_steps(300);
  ASSERT_EQ(core(1).progress().at(3).state, ProgressState::kSnapshot);
  EXPECT_EQ(health(3), MemberHealth::kOk);
  snapshots_fail_ = true;
  core(1).report_snapshot(3, false, now_);
  run_steps(60);
  EXPECT_EQ(health(3), MemberHealth::kStalled);
}

}  // namespace
}  // namespace shoal::raft
