// What a session is told, in virtual time; who lives is judged in deadlines_test.cc.
#include <gmock/gmock.h>

#include "manager/dispatcher/dispatcher_fixture.h"

namespace shoal::manager {
namespace {

using ::testing::HasSubstr;

TEST_F(DispatcherTest, ARegistrationIsGreetedWithEverything) {
  add_node('a');
  const NetworkId network = add_network("web");
  register_node(1, 'a');
  ASSERT_GE(inbox_[1].size(), 3U);
  EXPECT_TRUE(std::holds_alternative<Registered>(inbox_[1][0]));
  ASSERT_TRUE(std::holds_alternative<ClusterInfo>(inbox_[1][1]));
  EXPECT_EQ(std::get<ClusterInfo>(inbox_[1][1]).node.id, node_id('a'));
  EXPECT_EQ(std::get<ClusterInfo>(inbox_[1][1]).managers.size(), 1U);
  ASSERT_TRUE(std::holds_alternative<Assignments>(inbox_[1][2]));
  const auto first = std::get<Assignments>(inbox_[1][2]);
  EXPECT_TRUE(first.complete);
  EXPECT_EQ(first.sequence, 1U);
  ASSERT_EQ(first.networks.size(), 1U);
  EXPECT_EQ(first.networks[0].id, network);
  EXPECT_EQ(first.nodes.size(), 2U);
  EXPECT_EQ(state('a'), NodeState::kReady);
}

TEST_F(DispatcherTest, ChangesFollowAtOnceWithoutGapsInTheSequence) {
  add_node('a');
  add_node('b');
  register_node(1, 'a');
  register_node(2, 'b');
  const NetworkId network = add_network("web");
  pump();
  EndpointSpec spec;
  spec.name = "db";
  const auto attached =
      apply(control::attach_endpoint(store_, {}, network.str(), node_id('a'), spec, draw()));
  pump();
  apply(Command{{1}, 2, DetachEndpoint{std::get<Endpoint>(*attached.answer).id, {}}});
  pump();
  const auto a = told<Assignments>(1);
  for (size_t i = 0; i < a.size(); ++i) {
    EXPECT_EQ(a[i].sequence, i + 1);
    EXPECT_EQ(a[i].complete, i == 0);
  }
  ASSERT_GE(a.size(), 4U);
  EXPECT_EQ(a[a.size() - 3].networks.size(), 1U);
  EXPECT_EQ(a[a.size() - 2].endpoints.size(), 1U);
  EXPECT_EQ(a[a.size() - 1].removed_endpoints.size(), 1U);
  for (const auto& assignments : told<Assignments>(2)) {
    EXPECT_TRUE(assignments.endpoints.empty()) << "another node's endpoint";
  }
}

TEST_F(DispatcherTest, ASlowStreamGetsTheLastStateInOneBatch) {
  add_node('a');
  register_node(1, 'a');
  blocked_.insert(1);
  const NetworkId first = add_network("n0");
  pump();  // this batch stays under way
  const size_t before = told<Assignments>(1).size();
  for (int i = 1; i <= 50; ++i) add_network("n" + std::to_string(i));
  apply(Command{{1}, 2, RemoveNetwork{first}});
  pump();
  EXPECT_EQ(told<Assignments>(1).size(), before);
  blocked_.clear();
  dispatcher_.written(1, now_);
  pump();
  const auto all = told<Assignments>(1);
  ASSERT_EQ(all.size(), before + 1);
  EXPECT_EQ(all.back().networks.size(), 50U);
  EXPECT_EQ(all.back().removed_networks, std::vector{first});
}

TEST_F(DispatcherTest, AllThatAreTheSameAreToldTheSameOnce) {
  for (const char c : {'a', 'b', 'c'}) add_node(c);
  for (int i = 0; i < 200; ++i) add_network("n" + std::to_string(i));
  register_node(1, 'a');
  register_node(2, 'b');
  register_node(3, 'c');
  ASSERT_GE(shared_[2].size(), 4U) << "200 networks are more than one message";
  blocked_.insert(3);
  dispatcher_.heartbeat(3, now_);
  pump();
  for (auto& [stream, news] : shared_) news.clear();
  const NetworkId added = add_network("web");
  pump();
  ASSERT_EQ(shared_[1].size(), 1U);
  EXPECT_EQ(shared_[1], shared_[2]);
  EXPECT_TRUE(shared_[3].empty()) << "its batch is under way";
  blocked_.clear();
  dispatcher_.written(3, now_);
  pump();
  ASSERT_EQ(shared_[3].size(), 1U);
  ASSERT_EQ(shared_[3][0]->networks.size(), 1U);
  EXPECT_EQ(shared_[3][0]->networks[0].id, added);
}

TEST_F(DispatcherTest, EverythingComesInSeveralMessages) {
  add_node('a');
  std::set<NetworkId> made;
  for (size_t i = 0; i < 3 * kMaxListed; ++i) made.insert(add_network("n" + std::to_string(i)));
  register_node(1, 'a');
  std::set<NetworkId> heard;
  const auto messages = told<Assignments>(1);
  for (size_t i = 0; i < messages.size(); ++i) {
    EXPECT_EQ(messages[i].sequence, i + 1);
    if (messages[i].networks.empty()) continue;  // of its own node, once it is ready
    EXPECT_LE(messages[i].networks.size(), kMaxListed);
    EXPECT_EQ(messages[i].complete, i == 0);
    for (const Network& network : messages[i].networks) {
      EXPECT_TRUE(heard.insert(network.id).second) << "listed twice";
    }
    EXPECT_EQ(messages[i].more, heard.size() < made.size());
  }
  EXPECT_EQ(heard, made);
}

TEST_F(DispatcherTest, AStuckStreamIsClosed) {
  add_node('a');
  register_node(1, 'a');
  blocked_.insert(1);
  add_network("web");
  pump();
  for (int i = 0; i < 6; ++i) {
    dispatcher_.heartbeat(1, now_);
    advance(seconds(4));
  }
  ASSERT_TRUE(closed_.contains(1));
  EXPECT_EQ(closed_[1].code, ErrorClass::kResourceExhausted);
}

TEST_F(DispatcherTest, AStreamThatDoesNotRegisterIsEnded) {
  add_node('a');
  dispatcher_.opened(1, node_id('a'), now_);
  advance(kRegisterWithin - seconds(1));
  EXPECT_TRUE(closed_.empty());
  register_node(2, 'a');
  advance(seconds(1));
  ASSERT_TRUE(closed_.contains(1));
  EXPECT_EQ(closed_[1].code, ErrorClass::kDeadlineExceeded);
  EXPECT_FALSE(closed_.contains(2));
}

TEST_F(DispatcherTest, TheNewerSessionOfANodeWins) {
  add_node('a');
  register_node(1, 'a');
  register_node(2, 'a');
  ASSERT_TRUE(closed_.contains(1));
  EXPECT_EQ(closed_[1].code, ErrorClass::kConflict);
  EXPECT_FALSE(closed_.contains(2));
  dispatcher_.closed(1, now_);  // its stream ends later
  add_network("web");
  pump();
  EXPECT_EQ(told<Assignments>(2).back().networks.size(), 1U);
  EXPECT_EQ(dispatcher_.session_count(), 1U);
}

TEST_F(DispatcherTest, OnlyDifferencesAreProposedAndUntilTheyShow) {
  add_node('a');
  hold_ = true;
  register_node(1, 'a');
  EXPECT_EQ(proposed_, 1U);
  dispatcher_.heartbeat(1, now_);
  pump();
  EXPECT_EQ(proposed_, 1U) << "one try is under way";
  now_ = now_ + kProposeAgain;
  pump();
  EXPECT_EQ(proposed_, 2U);
  hold_ = false;
  now_ = now_ + kProposeAgain;
  pump();
  EXPECT_EQ(proposed_, 3U);
  register_node(2, 'a');
  EXPECT_EQ(proposed_, 3U) << "nothing differs";
}

TEST_F(DispatcherTest, AChangedDescriptionIsStoredAndDisturbsNoSession) {
  add_node('a');
  register_node(1, 'a');
  const size_t assignments = told<Assignments>(1).size();
  NodeDescription description = store_.node(node_id('a'))->description;
  description.host_routes = {*Prefix::parse("10.7.0.0/16")};
  dispatcher_.described(1, description, now_);
  pump();
  EXPECT_EQ(store_.node(node_id('a'))->description, description);
  EXPECT_EQ(told<Assignments>(1).size(), assignments);
  const size_t proposed = proposed_;
  dispatcher_.described(1, description, now_);  // nothing new
  pump();
  EXPECT_EQ(proposed_, proposed);

  dispatcher_.opened(2, node_id('a'), now_);
  dispatcher_.described(2, description, now_);
  pump();
  EXPECT_EQ(closed_[2], invalid_argument("the first message of a session must be Register"));
}

TEST_F(DispatcherTest, EveryNodeLearnsTheTunnelKeysOfAll) {
  add_node('a');
  add_node('b');
  register_node(1, 'a');
  register_node(2, 'b');
  const auto tell = [&](StreamId stream, char node, const std::string& key) {
    NodeDescription description = store_.node(node_id(node))->description;
    description.tunnel_key = key;
    dispatcher_.described(stream, description, now_);
    // An attach that follows at once is judged by it.
    EXPECT_EQ(dispatcher_.description_of(node_id(node))->tunnel_key, key);
    pump();
  };
  for (const char key : {'x', 'y'}) {  // the second is a new one, for the first was lost
    tell(1, 'a', std::string(kTunnelKeySize, key));
    const Assignments last = told<Assignments>(2).back();
    ASSERT_EQ(last.nodes.size(), 1U);
    EXPECT_EQ(last.nodes[0].id, node_id('a'));
    EXPECT_EQ(last.nodes[0].description.tunnel_key, std::string(kTunnelKeySize, key));
  }
  apply(Command{{1}, 2, RemoveNode{node_id('a'), true}});
  pump();
  EXPECT_EQ(told<Assignments>(2).back().removed_nodes, std::vector{node_id('a')});
}

TEST_F(DispatcherTest, ATunnelKeyOfAnotherNodeIsRefused) {
  add_node('a');
  add_node('b');
  register_node(1, 'a');
  NodeDescription description = store_.node(node_id('a'))->description;
  description.tunnel_key = std::string(kTunnelKeySize, 'x');
  dispatcher_.described(1, description, now_);
  pump();
  description.hostname = "b";
  dispatcher_.opened(2, node_id('b'), now_);
  dispatcher_.registered(2, description, {}, now_);
  pump();
  ASSERT_TRUE(closed_.contains(2));
  EXPECT_EQ(closed_[2].code, ErrorClass::kConflict);
  EXPECT_THAT(closed_[2].message, HasSubstr("same tunnel key as node a"));

  register_node(3, 'b');
  dispatcher_.described(3, description, now_);
  register_node(4, 'm');
  description.tunnel_key = "short";
  dispatcher_.described(4, description, now_);
  pump();
  EXPECT_EQ(closed_[3].code, ErrorClass::kConflict);
  EXPECT_EQ(closed_[4], invalid_argument("a node's tunnel key must have 32 bytes, not 5"));
  EXPECT_EQ(store_.node(node_id('b'))->description.tunnel_key, "");
}

TEST_F(DispatcherTest, ARemovedNodeIsRefused) {
  add_node('a');
  register_node(1, 'a');
  apply(Command{{1}, 2, RemoveNode{node_id('a'), true}});
  pump();
  ASSERT_TRUE(closed_.contains(1));
  EXPECT_EQ(closed_[1].code, ErrorClass::kPermissionDenied);
  register_node(2, 'a');
  ASSERT_TRUE(closed_.contains(2));
  EXPECT_THAT(closed_[2].message, HasSubstr("removed"));
  advance(seconds(60));
}

TEST_F(DispatcherTest, StatusOfOneNodeIsNotToldToAll) {
  add_node('a');
  add_node('b');
  register_node(1, 'a');
  register_node(2, 'b');
  pump();
  const size_t before = inbox_[1].size();
  advance(seconds(10));
  dispatcher_.heartbeat(1, now_);
  pump();
  advance(seconds(6));  // b goes down
  ASSERT_EQ(state('b'), NodeState::kDown);
  EXPECT_EQ(inbox_[1].size() - told<HeartbeatAck>(1).size(), before) << "of heartbeats only";
}

TEST_F(DispatcherTest, RolesReachTheirNodeAtOnce) {
  add_node('a');
  register_node(1, 'a');
  control::NodeChange change;
  change.role = Role::kManager;
  apply(control::update_node(store_, node_id('a').str(), {}, change, draw()));
  pump();
  const auto info = told<ClusterInfo>(1).back();
  EXPECT_EQ(info.node.spec.role, Role::kManager);
  EXPECT_EQ(info.managers.size(), 2U);
}

TEST_F(DispatcherTest, AFollowerServesNobody) {
  dispatcher_.step_down(unavailable("another leads"));
  dispatcher_.opened(9, node_id('m'), now_);
  pump();
  ASSERT_TRUE(closed_.contains(9));
  EXPECT_EQ(closed_[9].code, ErrorClass::kUnavailable);
  EXPECT_EQ(dispatcher_.next_deadline(), Instant::max());
}

}  // namespace
}  // namespace shoal::manager
