// A leader whose own queue is long, and one whose workers are slow.
#include "manager/dispatcher/services_fixture.h"

namespace shoal::manager {
namespace {

class OverloadTest : public ServicesTest {
 protected:
  static constexpr StreamId kFirstStream = 1000;
  static constexpr size_t kNodes = 20;

  OverloadTest() {
    for (size_t i = 0; i < kNodes; ++i) {
      Node node;
      node.id = nodes_.emplace_back(draw_id<NodeId>());
      node.description = {.hostname = node.id.str(), .state_version = state_version()};
      apply(control::create_node(store_, node, draw()));
      dispatcher_.opened(kFirstStream + i, node.id, now_);
      dispatcher_.registered(kFirstStream + i, node.description, {}, now_);
      pump();
    }
  }

  // The writes to the first nodes do not complete, and those nodes do not answer.
  void block(size_t count) {
    for (size_t i = 0; i < count; ++i) blocked_.insert(kFirstStream + i);
    add_network("wakes-all");
    pump();
  }
  void elapse(Duration time) {
    for (const Instant end = now_ + time; now_ < end; advance(seconds(1))) {
      for (const StreamId stream : {StreamId{'a'}, StreamId{'b'}}) dispatcher_.heard(stream, now_);
      for (size_t i = 0; i < kNodes; ++i) {
        if (nodes_[i] != dead_) dispatcher_.gossiped(nodes_[i], now_);
        if (!blocked_.contains(kFirstStream + i)) dispatcher_.heard(kFirstStream + i, now_);
      }
    }
  }
  size_t down() const {
    return static_cast<size_t>(std::ranges::count_if(nodes_, [this](const NodeId& id) {
      return store_.node(id)->status.state == NodeState::kDown;
    }));
  }

  std::vector<NodeId> nodes_;
  NodeId dead_;
};

TEST_F(OverloadTest, ALeaderThatIsBehindBlamesNobodyForFiveMinutes) {
  block(kNodes);
  elapse(kMaxExcuse - seconds(5));
  EXPECT_EQ(down(), 0U);
  EXPECT_TRUE(closed_.empty());
  elapse(seconds(30));
  EXPECT_EQ(down(), kNodes);
}

TEST_F(OverloadTest, AFewSlowWorkersAreBlamed) {
  block(LeaderLoad::kMinLateNodes - 1);
  elapse(seconds(21));
  EXPECT_FALSE(dispatcher_.load().is_behind(now_));
  EXPECT_EQ(closed_.size(), blocked_.size());
  elapse(seconds(16));
  EXPECT_EQ(down(), blocked_.size());
}

TEST_F(OverloadTest, ADeadHostIsNotExcused) {
  block(kNodes);
  elapse(seconds(30));
  dead_ = nodes_.front();
  elapse(seconds(17));
  EXPECT_EQ(store_.node(dead_)->status.state, NodeState::kDown);
  EXPECT_EQ(down(), 1U);
}

TEST_F(OverloadTest, NodesThatGiveUpUnansweredStreamsShowTheQueueButOneNodeDoesNot) {
  auto give_up = [this, stream = StreamId{5000}](const NodeId& node) mutable {
    dispatcher_.opened(++stream, node, now_);
    dispatcher_.closed(stream, now_);
  };
  for (int i = 0; i < 100; ++i) give_up(nodes_.front());
  elapse(seconds(2));
  EXPECT_FALSE(dispatcher_.load().is_behind(now_));
  for (const NodeId& node : nodes_) give_up(node);
  elapse(seconds(2));
  EXPECT_TRUE(dispatcher_.load().is_busy(now_));
  elapse(LeaderLoad::kLateTime + LeaderLoad::kAftermath);
  EXPECT_FALSE(dispatcher_.load().is_behind(now_));
}

TEST_F(OverloadTest, AStopIsDelayedOnlyUntilItIsWritten) {
  const TaskId task = run_one(create(spec_of("web")), 'a');
  block(kNodes);
  elapse(seconds(5));
  blocked_.insert('a');
  stop(task);
  elapse(seconds(10));
  EXPECT_TRUE(dispatcher_.delays_stop(*store_.task(task)));
  blocked_.erase('a');
  dispatcher_.written('a', now_);
  elapse(seconds(2));
  ASSERT_EQ(may_stop(task), true);
  ASSERT_TRUE(dispatcher_.load().is_behind(now_));
  EXPECT_FALSE(dispatcher_.delays_stop(*store_.task(task)));
}

}  // namespace
}  // namespace shoal::manager
