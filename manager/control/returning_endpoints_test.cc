#include "manager/control/returning_endpoints.h"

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

TEST_F(ReturningEndpointTest, ALastAddressYieldsToAFixedOne) {
  const Ip last = attach("net", "h2", "main").addresses.at(0).ip;
  ASSERT_EQ(detach("main"), "");
  EXPECT_TRUE(come_back({{last}}).ok());
  for (const char* name : {"h1", "h3"}) {
    UpdateNode update{id_of<NodeId>(name)};
    update.description = test_node(name).description;
    update.description->state_version = state_version();
    update.description->local_ranges.fixed = {last};
    ASSERT_EQ(refusal(update), "");
  }
  EXPECT_EQ(come_back({{last}}).error().code, ErrorClass::kAlreadyExists);
}

}  // namespace
}  // namespace shoal::manager::control
