// Whole groups on disks that hang or are slow, in virtual time.
#include <gtest/gtest.h>

#include <deque>

#include "raft/driver/driver.h"
#include "tests/fakes/raft_fakes.h"

namespace shoal::raft {
namespace {

using namespace std::chrono_literals;

class DiskGroup final : private Transport, private Observer {
 public:
  struct Node {
    Node(DiskGroup& group, RaftId id, size_t size)
        : timer(group.time_), store(disk, group.time_, group.rng_) {
      disk.state.hard_state = {.term = 1, .vote = 0, .commit = 1};
      disk.state.offset = disk.state.offset_term = tables.applied = 1;
      disk.state.snapshot = {.index = 1, .term = 1, .members = {}};
      for (RaftId each = 1; each <= size; ++each) {
        disk.state.snapshot.members.push_back({each, "n" + std::to_string(each)});
      }
      DriverConfig config;
      config.core.id = id;
      config.core.max_inflight = 1;
      config.tables_wait = [this, &group] {
        return tables_hung_since ? group.time_.now() - *tables_hung_since : Duration{0};
      };
      driver.emplace(config, store, static_cast<Transport&>(group), machine, group.clock_, timer,
                     group.rng_, static_cast<Observer&>(group));
    }

    fakes::FakeDisk disk;  // A save takes one to two times its latency.
    fakes::FakeTables tables;
    std::optional<Instant> tables_hung_since;
    fakes::VirtualTimer timer;
    fakes::FakeLogStore store;
    fakes::FakeStateMachine machine{tables};
    std::optional<Driver> driver;
  };

  DiskGroup(size_t size, uint64_t seed) : rng_(seed) {
    for (RaftId id = 1; id <= size; ++id) nodes.emplace_back(*this, id, size);
    for (Node& node : nodes) EXPECT_TRUE(node.driver->start());
    run(5s);
  }
  ~DiskGroup() override {
    for (Node& node : nodes) node.driver->stop();
  }

  Instant now() const { return time_.now(); }
  void run(Duration time) { time_.run_until(time_.now() + time); }
  // Proposes a command each second.
  void work(std::chrono::seconds time) {
    for (; time > 0s; --time) {
      if (Node* const node = leader()) {
        node->driver->propose("x", [this](const auto& result) { ++(result ? applied : failed); });
      }
      run(1s);
    }
  }
  Node* leader() {
    const auto leads = [](const Node& node) { return node.driver->is_leader(); };
    const auto found = std::ranges::find_if(nodes, leads);
    return found == nodes.end() ? nullptr : &*found;
  }
  Node& follower() { return leader() == &nodes[0] ? nodes[1] : nodes[0]; }
  Term term() const {
    Term highest = 0;
    for (const Node& node : nodes) highest = std::max(highest, node.driver->status().term);
    return highest;
  }

  int applied = 0;
  int failed = 0;

 private:
  void send(RaftId to, Message message) override {
    time_.at(now() + 1ms, [this, to, message] { nodes[to - 1].driver->receive(message); });
  }
  void set_members(const std::vector<Member>& /*members*/) override {}
  void on_leader_change(RaftId /*leader*/, Term /*term*/, bool /*is_self*/) override {}
  void on_members(const std::vector<Member>& /*members*/) override {}

  fakes::VirtualTime time_;
  fakes::VirtualClock clock_{time_};
  SeededRng rng_;

 public:
  std::deque<Node> nodes;
};

class StalledDisk : public testing::TestWithParam<uint64_t> {
 protected:
  DiskGroup group_{3, GetParam()};
  DiskGroup::Node* first_ = group_.leader();
  const Term first_term_ = group_.term();
};
INSTANTIATE_TEST_SUITE_P(Seeds, StalledDisk, testing::Range<uint64_t>(1, 9));

TEST_P(StalledDisk, TheLeaderGoesAfterFiveSecondsAndCatchesUpLater) {
  first_->disk.latency = 20s;
  group_.work(4s);
  group_.run(900ms);
  EXPECT_EQ(group_.leader(), first_);
  group_.run(400ms);
  ASSERT_NE(group_.leader(), first_);
  ASSERT_NE(group_.leader(), nullptr);
  EXPECT_EQ(group_.failed, 4) << "the callers are free to ask the next leader";
  EXPECT_TRUE(first_->driver->status().log_stalled);

  first_->disk.latency = 1ms;
  group_.work(60s);
  EXPECT_EQ(group_.applied, 60);
  EXPECT_EQ(group_.term(), first_term_ + 1);
  EXPECT_FALSE(first_->driver->status().log_stalled);
  EXPECT_EQ(first_->tables.commands, group_.leader()->tables.commands);
}

TEST_P(StalledDisk, TheLeaderStaysIfTheOthersHaveNoQuorum) {
  group_.follower().driver->stop();
  first_->disk.latency = 100s;
  first_->tables_hung_since = group_.now();
  group_.work(30s);
  EXPECT_EQ(group_.leader(), first_);
  EXPECT_EQ(group_.term(), first_term_);
}

TEST_P(StalledDisk, ASoleMemberStaysAndReportsTheStall) {
  DiskGroup group(1, GetParam());
  group.nodes[0].disk.latency = 10s;
  group.work(6s);
  ASSERT_NE(group.leader(), nullptr);
  EXPECT_TRUE(group.leader()->driver->status().log_stalled);
}

TEST_P(StalledDisk, AStalledMemberStartsNoElection) {
  DiskGroup group(5, GetParam());
  DiskGroup::Node& stalled = group.follower();
  stalled.disk.latency = 100s;
  group.work(1s);
  const uint64_t before = stalled.driver->status().counters.elections_started;
  group.leader()->driver->stop();
  for (int i = 0; i < 3000 && group.leader() == nullptr; ++i) {
    group.run(1ms);
    ASSERT_EQ(stalled.driver->status().role, Role::kFollower);
  }
  EXPECT_NE(group.leader(), nullptr);
  EXPECT_EQ(stalled.driver->status().counters.elections_started, before);
}

TEST_P(StalledDisk, EquallySlowDisksKeepTheLeader) {
  for (const Duration latency : {3s, 6s, 12s}) {
    for (auto& node : group_.nodes) node.disk.latency = latency;
    group_.work(100s);
  }
  EXPECT_EQ(group_.leader(), first_);
  EXPECT_EQ(group_.term(), first_term_);
}

TEST_P(StalledDisk, SlowDisksStillElectALeader) {
  for (const size_t fast : {0, 1, 2}) {
    DiskGroup group(5, GetParam());
    group.leader()->driver->stop();
    for (size_t i = fast; i < group.nodes.size(); ++i) group.nodes[i].disk.latency = 3s;
    group.run(120s);
    ASSERT_NE(group.leader(), nullptr) << fast << " fast disks";
    const Term term = group.term();
    group.work(30s);
    EXPECT_EQ(group.term(), term);
    EXPECT_GT(group.applied + group.failed, 0);
  }
}

TEST_P(StalledDisk, ALeaderWithStalledTablesHandsOver) {
  first_->tables_hung_since = group_.now();
  group_.work(4s);
  EXPECT_EQ(group_.leader(), first_);
  group_.work(30s);
  EXPECT_NE(group_.leader(), first_);
  EXPECT_EQ(group_.term(), first_term_ + 1);
  EXPECT_TRUE(first_->driver->status().tables_stalled);

  group_.leader()->driver->stop();
  group_.run(1900ms);
  EXPECT_NE(group_.leader(), nullptr) << "its log works, so it still votes";
  EXPECT_NE(group_.leader(), first_);
}

TEST_P(StalledDisk, EquallySlowTablesKeepTheLeader) {
  for (int round = 0; round < 5; ++round) {
    for (auto& node : group_.nodes) node.tables_hung_since = group_.now();
    group_.work(2s);
    for (auto& node : group_.nodes) {
      if (&node != first_) node.tables_hung_since.reset();
    }
    group_.work(5s);
  }
  EXPECT_EQ(group_.term(), first_term_);
}

TEST(DiskWatch, TheMarginIsBoundedAfterACommonStall) {
  DiskWatch watch(5s);
  const Instant start;
  watch.on_save_started(7, start);
  watch.on_commit(6, start + 1s);
  EXPECT_FALSE(watch.log_is_outrun(start + 600s));
  watch.on_commit(7, start + 600s);
  EXPECT_FALSE(watch.log_is_outrun(start + 629s));
  EXPECT_TRUE(watch.log_is_outrun(start + 630s));
}

}  // namespace
}  // namespace shoal::raft
