// Three cores in virtual time, whose leaders pause, crash, hand over or are cut off.
#include "raft/core/election_backoff.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <utility>

#include "raft/core/core.h"

namespace shoal::raft {
namespace {

using namespace std::chrono_literals;

class ElectionBackoffTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  struct Host {
    std::unique_ptr<Core> core;
    InitialState disk;
    std::vector<Message> inbox;
    bool paused = false;
    bool cut = false;
  };

  void SetUp() override {
    for (RaftId id = 1; id <= 3; ++id) {
      InitialState& disk = hosts_[id].disk;
      disk.hard_state = {.term = 1, .vote = 0, .commit = 1};
      disk.snapshot = {1, 1, {{1, "a", false}, {2, "b", false}, {3, "c", false}}};
      disk.offset = disk.offset_term = disk.applied = 1;
      restart(id);
    }
    run(5s);
  }

  void restart(RaftId id, Duration calm_period = 30s) {
    Host& host = hosts_.at(id);
    auto made = Core::create({.id = id, .calm_period = calm_period}, host.disk, rng_, now_);
    ASSERT_TRUE(made);
    host.core = std::move(*made);
    host.inbox.clear();
    host.paused = false;
  }

  void pump(Host& host) {
    for (Effects out = host.core->take_effects(); !out.empty(); out = host.core->take_effects()) {
      host.disk.hard_state = out.hard_state.value_or(host.disk.hard_state);
      for (const Entry& entry : out.entries) {
        host.disk.entries.resize(entry.index - host.disk.offset - 1);
        host.disk.entries.push_back(entry);
      }
      for (const auto* messages : {&out.early_messages, &out.messages}) {
        for (const Message& message : *messages) {
          Host& to = hosts_.at(message.to);
          if (!host.cut && !to.cut) to.inbox.push_back(message);
        }
      }
      if (out.persist_seq != 0) host.core->persisted(out.persist_seq, now_);
    }
  }

  void run(Duration time) {
    for (const Instant end = now_ + time; now_ < end; now_ = now_ + 5ms) {
      for (auto& [id, host] : hosts_) {
        if (host.paused) continue;
        // After a pause, either the timer or the sockets may be served first.
        if (GetParam() % 2 == 0) host.core->tick(now_);
        for (const Message& message : std::exchange(host.inbox, {})) {
          host.core->receive(message, now_);
        }
        host.core->tick(now_);
        pump(host);
        if (host.core->role() == Role::kLeader) leaders_[host.core->term()] = id;
      }
    }
  }

  void pause(const std::set<RaftId>& ids, Duration time) {
    for (const RaftId id : ids) hosts_.at(id).paused = true;
    run(time);
    for (const RaftId id : ids) hosts_.at(id).paused = false;
    run(3s);
  }

  RaftId leader() const { return leaders_.rbegin()->second; }
  RaftId follower(RaftId nth = 0) const { return (leader() + nth) % 3 + 1; }
  size_t elections() const { return leaders_.size() - 1; }
  bool all_wait(Duration timeout) const {
    return std::ranges::all_of(hosts_, [&](const auto& host) {
      return host.second.core->election_timeout(now_) == timeout;
    });
  }

  SeededRng rng_{GetParam()};
  Instant now_;
  std::map<RaftId, Host> hosts_;
  std::map<Term, RaftId> leaders_;
};

TEST_P(ElectionBackoffTest, PausesCauseTwoElectionsAndCalmRestoresTheTimeout) {
  for (int i = 0; i < 12; ++i) pause({leader()}, 4500ms);
  EXPECT_EQ(elections(), 2U);
  EXPECT_TRUE(all_wait(5s));
  run(30s);
  EXPECT_TRUE(all_wait(2s));
  run(30s);
  EXPECT_TRUE(all_wait(500ms));
  hosts_.at(leader()).paused = true;
  run(1900ms);
  EXPECT_EQ(elections(), 3U);
}

TEST_P(ElectionBackoffTest, ALeaderWaitsLongerForItsQuorum) {
  for (int i = 0; i < 12; ++i) pause({follower(0), follower(1)}, 1500ms);
  EXPECT_EQ(elections(), 1U);
}

TEST_P(ElectionBackoffTest, CrashesTransfersAndLongPartitionsDoNotCount) {
  const RaftId killed = leader();
  hosts_.at(killed).paused = true;
  run(3s);
  restart(killed);
  run(1s);
  ASSERT_TRUE(hosts_.at(leader()).core->transfer(follower(), now_));
  run(1s);
  Host& isolated = hosts_.at(leader());
  isolated.cut = true;
  run(8s);
  isolated.cut = false;
  run(1s);
  EXPECT_EQ(elections(), 3U);
  EXPECT_TRUE(all_wait(500ms));
}

TEST_P(ElectionBackoffTest, ATransferDoesNotWaitForTheLongerTimeout) {
  pause({leader()}, 3s);
  const RaftId next = follower();
  ASSERT_TRUE(hosts_.at(leader()).core->transfer(next, now_));
  run(100ms);
  EXPECT_EQ(leader(), next);
  EXPECT_TRUE(all_wait(2s));
}

TEST_P(ElectionBackoffTest, ARestartedMemberAdoptsOnlyTheRemainingTime) {
  pause({leader()}, 3s);
  run(20s);
  restart(follower());
  run(1s);
  EXPECT_TRUE(all_wait(2s));
  run(7s);
  EXPECT_TRUE(all_wait(500ms));
}

TEST_P(ElectionBackoffTest, AnOlderMemberCannotDeposeTheLeaderAlone) {
  pause({leader()}, 3s);
  restart(follower(), 0s);
  for (int i = 0; i < 12; ++i) pause({leader()}, 1500ms);
  EXPECT_EQ(elections(), 1U);
}

TEST_P(ElectionBackoffTest, AReportIsBoundedAndCountsOnce) {
  ElectionBackoff backoff(500ms, 30s);
  backoff.on_message({.term = 4, .short_term = 5, .backoff_ms = 1000}, now_);
  EXPECT_EQ(backoff.factor(now_), 1);
  const Message report{.term = 4, .short_term = 3, .backoff_ms = UINT32_MAX};
  backoff.on_message(report, now_);
  EXPECT_EQ(backoff.factor(now_), 10);
  backoff.on_message(report, now_ + 59s);
  EXPECT_EQ(backoff.factor(now_ + 60s), 1);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ElectionBackoffTest, ::testing::Range<uint64_t>(1, 5));

}  // namespace
}  // namespace shoal::raft
