// The leader raises the cluster version, and refuses the nodes below it.
#include <gmock/gmock.h>

#include "base/types/error_reason.h"
#include "manager/dispatcher/dispatcher_fixture.h"
#include "manager/wire/store_wire.h"
#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

using ::testing::ElementsAre;
using ::testing::Field;

constexpr uint32_t kVersionOf050 = 12;

// The previous release has stored this cluster, and only the leader has been upgraded.
class RollingUpgrade : public DispatcherTest {
 protected:
  RollingUpgrade() : DispatcherTest(Cluster().heartbeat_period, {}, oldest_version()) {
    for (const char node : {'a', 'b'}) {
      add_node(node);
      register_node(node, node, oldest_version());
    }
    register_node('m', 'm');
  }

  void restart(char node, uint32_t version) {
    dispatcher_.closed(node, now_);
    inbox_[node].clear();
    closed_.erase(node);
    register_node(node, node, version);
  }
  uint32_t version_sent_to(char node) { return told<ClusterInfo>(node).back().cluster_version; }
  Status require_this_release() const {
    return require_version(store_, ClusterVersion{state_version()}, "a new feature");
  }

  const std::string own_{release_name(state_version())};
  const std::string previous_{release_name(oldest_version())};
};

TEST_F(RollingUpgrade, TheVersionRisesWithTheLastNode) {
  EXPECT_EQ(require_this_release().error(), unimplemented("a new feature needs Shoal " + own_ +
                                                          " on all nodes: upgrade or remove a, b"));
  restart('a', state_version());
  EXPECT_EQ(version_sent_to('a'), oldest_version());
  EXPECT_THAT(outdated_nodes(store_.nodes(), state_version()), ElementsAre("b"));
  EXPECT_FALSE(require_this_release().ok());
  restart('b', state_version());
  EXPECT_EQ(store_.cluster()->cluster_version, state_version());
  EXPECT_EQ(version_sent_to('a'), state_version());
  EXPECT_TRUE(require_this_release().ok());
  EXPECT_TRUE(closed_.empty());
}

TEST_F(RollingUpgrade, ANodeThatIsDownHoldsTheVersionUntilItIsRemoved) {
  restart('a', state_version());
  dispatcher_.closed('b', now_);
  advance(seconds(600));
  ASSERT_EQ(state('b'), NodeState::kDown);
  EXPECT_EQ(cluster_version(store_), oldest_version());
  apply(Command{{1}, 2, RemoveNode{node_id('b'), false}});
  pump();
  EXPECT_EQ(cluster_version(store_), state_version());
}

TEST_F(RollingUpgrade, ALostProposalIsRepeatedAlsoByTheNextLeader) {
  restart('a', state_version());
  NodeDescription upgraded = store_.node(node_id('b'))->description;
  upgraded.state_version = state_version();
  dispatcher_.step_down(unavailable("another manager leads"));
  apply(Command{{1}, 2, UpdateNode{.id = node_id('b'), .description = upgraded}});
  hold_ = true;
  dispatcher_.become_leader(now_);
  pump();
  EXPECT_EQ(require_this_release().error().code, ErrorClass::kUnavailable);
  hold_ = false;
  advance(kProposeAgain);
  EXPECT_EQ(cluster_version(store_), state_version());
}

TEST_F(RollingUpgrade, TheVersionNeverFallsAndNeverPassesANode) {
  const auto raise = [this](uint32_t version) {
    return store_.apply(++index_, {{1}, 2, RaiseClusterVersion{version}}).answer.ok();
  };
  EXPECT_FALSE(raise(state_version()));
  for (const char node : {'a', 'b'}) restart(node, state_version());
  EXPECT_TRUE(raise(oldest_version()));
  restart('a', oldest_version());
  EXPECT_EQ(cluster_version(store_), state_version());
  EXPECT_EQ(closed_.at('a').message, "node a runs Shoal " + previous_ +
                                         ", but this cluster needs " + own_ +
                                         " or later: install Shoal " + own_ + " on that node");
}

TEST_F(RollingUpgrade, AnOlderNodeThatRegistersDuringTheRaiseLosesItsSession) {
  hold_ = true;
  for (const char node : {'a', 'b'}) {
    NodeDescription upgraded = store_.node(node_id(node))->description;
    upgraded.state_version = state_version();
    apply(Command{{1}, 2, UpdateNode{.id = node_id(node), .description = upgraded}});
  }
  apply(Command{{1}, 2, RaiseClusterVersion{state_version()}});
  pump();
  EXPECT_EQ(closed_.at('a').reason, ErrorReason::kVersionMismatch);
  EXPECT_FALSE(closed_.contains('m'));
}

TEST_F(RollingUpgrade, TheStateOfALaterReleaseIsRefusedWithAdvice) {
  Cluster raised = *store_.cluster();
  raised.cluster_version = state_version();
  EXPECT_TRUE(wire::decode_object(wire::encode_object(raised)).value() == Object(raised));
  ++raised.cluster_version;
  const auto back = wire::decode_object(wire::encode_object(raised));
  ASSERT_FALSE(back.ok());
  EXPECT_EQ(back.error().code, ErrorClass::kUnimplemented);
  EXPECT_THAT(back.error().message, testing::HasSubstr("upgrade this shoald"));
}

TEST_F(RollingUpgrade, AWorkerThatReports050IsRefusedAndCountsAsCutOff) {
  restart('a', kVersionOf050);
  EXPECT_TRUE(inbox_['a'].empty());
  EXPECT_EQ(closed_.at('a').code, ErrorClass::kUnimplemented) << "not taken for a removal";
  EXPECT_EQ(closed_.at('a').message, "node a runs Shoal 0.5.0, but this cluster needs " +
                                         previous_ + " or later: install Shoal " + own_ +
                                         " on that node");
  for (int second = 0; second < 30; ++second) {
    for (const char node : {'m', 'a', 'b'}) dispatcher_.gossiped(node_id(node), now_);
    for (const char node : {'m', 'b'}) dispatcher_.heartbeat(node, now_);
    advance(seconds(1));
    restart('a', kVersionOf050);
  }
  const Node& node = *store_.node(node_id('a'));
  EXPECT_TRUE(is_cut_off(node));
  EXPECT_THAT(dispatcher_.health_of(node),
              ElementsAre(Field(&HealthWarning::remedy, "install Shoal " + own_ + " on the node")));

  restart('a', state_version());
  EXPECT_EQ(state('a'), NodeState::kReady);
  EXPECT_TRUE(dispatcher_.health_of(*store_.node(node_id('a'))).empty());
}

}  // namespace
}  // namespace shoal::manager
