#include "model/swarm_vnis.h"

#include "manager/control/commands.h"
#include "manager/store/store_fixture.h"
#include "manager/wire/store_wire.h"

namespace shoal::manager::control {
namespace {

// The fixture's cluster counts from 4096, like one that 0.2.0 created.
class SwarmVnisTest : public StoreTest {
 protected:
  // Returns the new network's VNI.
  uint32_t create(const std::string& name) {
    NetworkSpec spec;
    spec.name = name;
    const Result<Command> command = create_network(store_, spec, {}, {now_, rng_});
    EXPECT_EQ(refusal(wire::decode_command(wire::encode_command(*command))->operation), "");
    return (*store_.find_network(name))->vni.value;
  }
  Status check() const { return check_no_swarm_vnis(*store_.cluster(), store_.networks()); }

  SeededRng rng_{1};
};

TEST_F(SwarmVnisTest, AnOlderClusterLeavesSwarmsRange) {
  EXPECT_EQ(refusal(network_op("old")), "");
  EXPECT_EQ((*store_.find_network("old"))->vni.value, 4096U);
  EXPECT_EQ(create("first"), 8388608U);
  EXPECT_EQ(create("second"), 8388609U);
}

TEST_F(SwarmVnisTest, NamesOnlyTheNetworksThatMayCollide) {
  EXPECT_EQ(refusal(network_op("old")), "");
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
