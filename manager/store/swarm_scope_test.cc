#include "manager/store/store_fixture.h"

namespace shoal::manager {
namespace {

class SwarmScopeTest : public StoreTest {
 protected:
  static CreateNetwork macvlan(const std::string& name) {
    CreateNetwork op = network_op(name);
    op.spec.driver = "macvlan";
    op.spec.swarm_scope = true;
    op.spec.subnets.emplace_back().subnet = prefix("10.0.0.0/24");
    return op;
  }
};

TEST_F(SwarmScopeTest, ItTakesNoSubnetAndNoVniAlsoAfterALoad) {
  for (const char* name : {"lan", "dmz", "old"}) ASSERT_EQ(refusal(macvlan(name)), "");
  ASSERT_EQ(refusal(RemoveNetwork{id_of<NetworkId>("old")}), "");
  Store loaded;
  for (const Object& object : store_.objects()) loaded.load(object);
  ASSERT_TRUE(loaded.finish_load(store_.applied_index()).ok());
  EXPECT_TRUE(loaded.objects() == store_.objects());
  const Network shop = std::get<Network>(*run(network_op("shop")).answer);
  EXPECT_EQ(shop.vni, Vni{4096});
  EXPECT_EQ(shop.subnets.at(0).prefix, prefix("10.0.0.0/24"));
}

TEST_F(SwarmScopeTest, TheManagersAllocateNothingOnIt) {
  run(macvlan("lan"));
  run(network_op("shop"));
  const auto lan = id_of<NetworkId>("lan");
  CreateService create{id_of<ServiceId>("web"), {}};
  create.spec.name = "web";
  create.spec.task.image = "web:1";
  create.spec.task.networks = {{lan, {}, {}}, {id_of<NetworkId>("shop"), {}, {}}};
  const Service web = std::get<Service>(*run(create).answer);
  ChangeTasks change;
  change.service = web.id;
  change.revision = web.revision;
  change.create.push_back({id_of<TaskId>("task"), 1, 0, id_of<NodeId>("h2"), ""});
  ASSERT_EQ(refusal(change), "");
  EXPECT_EQ(store_.endpoints_of(id_of<NetworkId>("shop")).size(), 2U);
  EXPECT_EQ(store_.endpoints_of(lan).size(), 0U);
  EXPECT_THAT(refusal(attach_op("lan", "h2", "box")), testing::HasSubstr("yet: try again"));
  EXPECT_THAT(refusal(RemoveNetwork{lan}), testing::HasSubstr("in use by service \"web\""));
}

}  // namespace
}  // namespace shoal::manager
