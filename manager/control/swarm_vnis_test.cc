#include "model/swarm_vnis.h"

#include "manager/control/commands.h"
#include "manager/store/store_fixture.h"
#include "manager/wire/store_wire.h"

namespace shoal::manager::control {
namespace {

// The fixture's cluster counts from 4096, like one that 0.2.0 created.
class SwarmVnisTest : public StoreTest {
 protected:
  void set_manager_version(uint32_t version) {
    UpdateNode op{.id = id_of<NodeId>("h1")};
    op.description.emplace().state_version = version;
    EXPECT_EQ(refusal(op), "");
  }
  // Returns the new network's VNI, and the version of the command.
  std::pair<uint32_t, uint32_t> create(const std::string& name) {
    NetworkSpec spec;
    spec.name = name;
    const Result<Command> command = create_network(store_, spec, {}, {now_, rng_});
    EXPECT_EQ(refusal(wire::decode_command(wire::encode_command(*command))->operation), "");
    return {(*store_.find_network(name))->vni.value, version_of(command->operation)};
  }
  Status check() const { return check_no_swarm_vnis(*store_.cluster(), store_.networks()); }

  SeededRng rng_{1};
};

TEST_F(SwarmVnisTest, AnOlderClusterLeavesSwarmsRangeOnceAllManagersAreUpgraded) {
  set_manager_version(kUpperVniVersion - 1);
  EXPECT_EQ(create("old"), std::pair(4096U, 1U));
  set_manager_version(kUpperVniVersion);
  EXPECT_EQ(create("first"), std::pair(8388608U, 10U));
  EXPECT_EQ(create("second"), std::pair(8388609U, 1U));
}

TEST_F(SwarmVnisTest, NamesOnlyTheNetworksThatMayCollide) {
  set_manager_version(kUpperVniVersion - 1);
  create("old");
  set_manager_version(kUpperVniVersion);
  create("new");
  ASSERT_FALSE(check().ok());
  EXPECT_THAT(check().error().message, testing::HasSubstr("cluster: old (4096). "));

  Cluster elsewhere = *store_.cluster();
  elsewhere.data_path_port = 4790;
  EXPECT_TRUE(check_no_swarm_vnis(elsewhere, store_.networks()).ok());
  EXPECT_EQ(refusal(RemoveNetwork{(*store_.find_network("old"))->id}), "");
  EXPECT_TRUE(check().ok());
}

}  // namespace
}  // namespace shoal::manager::control
