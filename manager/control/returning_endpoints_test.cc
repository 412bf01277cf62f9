#include "manager/control/returning_endpoints.h"

#include "manager/control/down_nodes.h"
#include "manager/store/store_fixture.h"

namespace shoal::manager::control {
namespace {

class ReturningEndpointTest : public StoreTest {
 protected:
  ReturningEndpointTest() { EXPECT_TRUE(run(network_op("net")).answer.ok()); }

  void add_neighbor(const std::string& node, const std::string& name) {
    now_ = now_ + std::chrono::seconds(1);
    AttachEndpoint op = attach_op("net", node, name);
    op.spec.aliases = {"DB"};
    ASSERT_TRUE(run(op).answer.ok());
  }
  Result<Command> come_back(const PreviousLease& previous) {
    return attach_returning(store_, id_of<EndpointId>("new"), "net", id_of<NodeId>("h2"),
                            {"main", {"db"}, previous.preferred}, previous, {now_, rng_});
  }
  // Releases the endpoint "main" of the down node h3.
  void release_by_force() {
    UpdateNode down{id_of<NodeId>("h3")};
    down.status = NodeStatus{.state = NodeState::kDown};
    EXPECT_EQ(refusal(down), "");
    const auto command = release_endpoint(store_, "net", "main", id_of<NodeId>("h1"), {now_, rng_});
    EXPECT_TRUE(store_.apply(store_.applied_index() + 1, command.value()).answer.ok());
  }

  SeededRng rng_{1};
};

TEST_F(ReturningEndpointTest, OnlyALaterOwnerOnAnotherNodeTakesAnAlias) {
  add_neighbor("h3", "sibling");
  const PreviousLease lost{{}, id_of<EndpointId>("old"), now_};
  add_neighbor("h2", "reconnected");
  EXPECT_TRUE(come_back(lost).ok());
  add_neighbor("h3", "successor");
  EXPECT_EQ(come_back(lost).error(),
            already_exists("the name \"DB\" now belongs to \"successor\""));
  EXPECT_TRUE(come_back({}).ok());
}

TEST_F(ReturningEndpointTest, ItsOwnEarlierLeaseIsNoOtherOwner) {
  const Endpoint old = attach("net", "h3", "main");
  EXPECT_EQ(come_back({{}, old.id, now_}).error().code, ErrorClass::kConflict);
}

TEST_F(ReturningEndpointTest, ANamesakeInABackupCountsOnlyOnceItsNodeHasReported) {
  attach("net", "h3", "main");
  const PreviousLease lost{{}, id_of<EndpointId>("newer"), now_};
  ASSERT_EQ(refusal(RecoverNode{id_of<NodeId>("h3"), NodeRecovery{.awaited_since = now_}}), "");
  const Result<Command> waiting = come_back(lost);
  ASSERT_FALSE(waiting.ok());
  EXPECT_EQ(waiting.error().code, ErrorClass::kConflict);
  ASSERT_EQ(refusal(RecoverNode{id_of<NodeId>("h3"), NodeRecovery{}}), "");
  const Result<Command> refused = come_back(lost);
  const Error error =
      refused ? store_.apply(store_.applied_index() + 1, *refused).answer.error() : refused.error();
  EXPECT_EQ(error.code, ErrorClass::kAlreadyExists);
}

TEST_F(ReturningEndpointTest, ALeaseThatWasReleasedByForceIsNotReplaced) {
  const Endpoint old = attach("net", "h3", "main");
  release_by_force();
  EXPECT_EQ(come_back({{}, old.id, now_}).error(), already_exists("it was disconnected by force"));
  EXPECT_TRUE(come_back({}).ok());
}

TEST_F(ReturningEndpointTest, ALastAddressYieldsToAFixedOne) {
  const Ip last = attach("net", "h2", "main").addresses.at(0).ip;
  ASSERT_EQ(detach("main"), "");
  EXPECT_TRUE(come_back({{last}}).ok());
  for (const char* name : {"h1", "h3"}) {
    UpdateNode update{id_of<NodeId>(name)};
    update.description = test_node(name).description;
    update.description->local_ranges.fixed = {last};
    ASSERT_EQ(refusal(update), "");
  }
  EXPECT_EQ(come_back({{last}}).error().code, ErrorClass::kAlreadyExists);
}

}  // namespace
}  // namespace shoal::manager::control
