#include "manager/dispatcher/services_fixture.h"

namespace shoal::manager {
namespace {

class LargeClusterTest : public ServicesTest {
 protected:
  static constexpr StreamId kFirstStream = 1000;
  static constexpr size_t kNodes = 200;
  static constexpr Duration kBetweenChanges = std::chrono::milliseconds(5);
  static constexpr Duration kSpacing = BroadcastPace::kPerSession * static_cast<int64_t>(kNodes);

  NodeId join() {
    Node node;
    node.id = draw_id<NodeId>();
    node.description = {.hostname = node.id.str(), .state_version = state_version()};
    apply(control::create_node(store_, node, draw()));
    const StreamId stream = kFirstStream + joined_.size();
    dispatcher_.opened(stream, node.id, now_);
    NodeAddresses addresses;
    addresses.gossip = HostPort{Ip::v4(0x0b000000U + static_cast<uint32_t>(stream)), 7946};
    dispatcher_.registered(stream, node.description, addresses, now_);
    advance(kBetweenChanges);
    return joined_.emplace_back(node.id);
  }
  void join_all() {
    while (joined_.size() < kNodes) join();
    advance(kSpacing * BroadcastPace::kBurst);
  }
  std::set<NodeId> nodes_with_addresses(StreamId stream) {
    std::set<NodeId> known;
    for (const Assignments& message : told<Assignments>(stream)) {
      for (const Node& node : message.nodes) {
        if (node.addresses.gossip) known.insert(node.id);
      }
    }
    return known;
  }

  std::vector<NodeId> joined_;
};

TEST_F(LargeClusterTest, JoinsShareBroadcastsAndEveryNodeLearnsOfAllOthers) {
  while (joined_.size() < 2 * BroadcastPace::kFreeSessions) join();
  clear();
  const size_t early = joined_.size();
  join_all();
  EXPECT_LT(told<Assignments>('a').size(), 15U);
  for (size_t i = early; i < kNodes; ++i) {
    EXPECT_TRUE(nodes_with_addresses('a').contains(joined_[i]));
    EXPECT_EQ(nodes_with_addresses(kFirstStream + i).size(), kNodes + 2);
  }
  std::set<SharedNews> built;
  for (const auto& [stream, messages] : shared_) built.insert(messages.begin(), messages.end());
  EXPECT_LT(built.size(), 200U) << "sessions that open between two broadcasts share one list";
}

TEST_F(LargeClusterTest, TasksThatStartTogetherShareBroadcasts) {
  join_all();
  const ServiceId web = create(spec_of("web"));
  const std::vector<TaskReport> reports = place_many(web, 100);
  clear();
  for (const TaskReport& running : reports) {
    tell('a', {running});
    advance(kPushInterval);
  }
  advance(kSpacing);
  ASSERT_LT(views('b').size(), 15U);
  EXPECT_EQ(views('b').back().backends.size(), reports.size());
}

TEST_F(LargeClusterTest, AnIsolatedChangeDoesNotWait) {
  join_all();
  const ServiceId web = create(spec_of("web"));
  run_one(web, 'a');
  EXPECT_EQ(views('b').back().backends.size(), 1U);
}

TEST_F(LargeClusterTest, NetworksNewServicesAndRemovedNodesDoNotWait) {
  join_all();
  for (int i = 0; i < 2 * BroadcastPace::kBurst; ++i) join();
  add_network("late");
  pump();
  EXPECT_EQ(last('b').networks.size(), 1U);
  create(spec_of("web"));
  EXPECT_EQ(last('b').services.size(), 1U);
  run(RemoveNode{joined_[0], true});
  pump();
  EXPECT_EQ(last('b').removed_nodes, std::vector{joined_[0]});
}

TEST_F(LargeClusterTest, TheWaitForABroadcastDoesNotShortenTheDraining) {
  join_all();
  const ServiceId web = create(spec_of("web"));
  const TaskId task = run_one(web, 'a');
  for (int i = 0; i < 2 * BroadcastPace::kBurst; ++i) join();
  clear();
  stop(task);
  ASSERT_TRUE(views('b').empty());
  for (int i = 0; i < 100 && views('b').empty(); ++i) advance(kBetweenChanges);
  ASSERT_EQ(views('b').size(), 1U);
  EXPECT_TRUE(views('b').back().backends.empty());
  advance(kFollowWithin - 2 * kBetweenChanges);
  EXPECT_EQ(may_stop(task), false);
  advance(3 * kBetweenChanges);
  EXPECT_EQ(may_stop(task), true);
}

TEST_F(LargeClusterTest, UpdatedAndRemovedServicesDoNotWait) {
  join_all();
  ServiceSpec spec = spec_of("web");
  const ServiceId web = create(spec);
  for (int i = 0; i < 2 * BroadcastPace::kBurst; ++i) join();
  clear();
  spec.task.networks[0].aliases = {"shop"};
  run(UpdateService{.id = web, .spec = spec});
  pump();
  ASSERT_EQ(views('b').size(), 1U);
  EXPECT_EQ(views('b')[0].networks.at(0).aliases, spec.task.networks[0].aliases);
  run(RemoveService{web});
  pump();
  EXPECT_EQ(last('b').removed_services, std::vector{web});
}

TEST(BroadcastPaceTest, UrgentBroadcastsDoNotPostponeTheOthers) {
  BroadcastPace pace;
  const Instant now = Instant{} + seconds(100);
  for (int i = 0; i < BroadcastPace::kBurst; ++i) {
    EXPECT_LE(pace.next(), now);
    pace.sent(1000, now);
  }
  const Instant next = pace.next();
  EXPECT_GT(next, now);
  pace.sent(1000, now + seconds(1));
  EXPECT_EQ(pace.next(), next);
}

TEST(BroadcastPaceTest, ASlowLeaderRestsTwiceAsLongAsItHasWritten) {
  BroadcastPace pace;
  const Instant start = Instant{} + seconds(100);
  pace.sent(100, start);
  pace.set_unwritten(11, start + seconds(2));
  EXPECT_EQ(pace.next(), start + BroadcastPace::kMaxWait);
  pace.set_unwritten(10, start + seconds(3));
  EXPECT_EQ(pace.next(), start + seconds(9));
  pace.set_unwritten(0, start + seconds(8));
  EXPECT_EQ(pace.next(), start + seconds(9)) << "the last tenth delays nobody";
}

}  // namespace
}  // namespace shoal::manager
