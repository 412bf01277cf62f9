#include "model/container/compose_names.h"

#include "manager/control/returning_endpoints.h"
#include "manager/store/store_fixture.h"
#include "model/cluster_version.h"

namespace shoal::manager {
namespace {

class ComposeNamesTest : public StoreTest {
 protected:
  ComposeNamesTest() { run(network_op("net")); }

  void raise_version() {
    for (const char* name : {"h1", "h2", "h3"}) {
      NodeDescription description = test_node(name).description;
      description.state_version = state_version();
      ASSERT_EQ(refusal(UpdateNode{.id = id_of<NodeId>(name), .description = description}), "");
    }
    ASSERT_EQ(refusal(RaiseClusterVersion{state_version()}), "");
  }

  // A container of the service "api" of the project "app".
  static AttachEndpoint api(const std::string& id, const std::string& node,
                            const std::string& name = "app-api-1", bool has_storage = false) {
    AttachEndpoint op = attach_op("net", node, id);
    op.spec.name = name;
    op.spec.aliases = {"api"};
    op.spec.driver_options[kComposeServiceOption] = "app/api";
    if (has_storage) op.spec.driver_options[kSingleHostOption] = "true";
    return op;
  }
};

TEST(ComposeNames, OnlyTheServiceWithANumberIsGenerated) {
  for (const char* name : {"app-api-1", "app_api_12"}) {
    EXPECT_TRUE(is_generated_name(name, "app/api")) << name;
  }
  for (const char* name : {"api", "app-api-", "app-api-run-1", "app-api_1", "0a_app-api-1"}) {
    EXPECT_FALSE(is_generated_name(name, "app/api")) << name;
  }
}

TEST_F(ComposeNamesTest, ANameIsSharedOnlyAfterTheUpgrade) {
  ASSERT_EQ(refusal(api("a", "h1")), "");
  EXPECT_THAT(refusal(api("b", "h2")), ::testing::HasSubstr("upgrade all nodes"));
  raise_version();
  EXPECT_EQ(refusal(api("b", "h2")), "");
}

TEST_F(ComposeNamesTest, AGeneratedNameIsUniqueOnItsHost) {
  raise_version();
  ASSERT_EQ(refusal(api("a", "h1")), "");
  ASSERT_EQ(refusal(api("b", "h2")), "");
  EXPECT_THAT(refusal(api("c", "h2")), ::testing::HasSubstr("(node h2): choose another name"));
  const NetworkId net = id_of<NetworkId>("net");
  EXPECT_EQ(store_.endpoints_of(net).size(), 2U);
  EXPECT_THAT(store_.find_endpoint(net, "app-api-1").error().message,
              ::testing::HasSubstr(id_of<EndpointId>("b").str() + " on node h2"));
  ASSERT_EQ(detach("a"), "");
  EXPECT_EQ((*store_.find_endpoint(net, "app-api-1"))->id, id_of<EndpointId>("b"));
}

TEST_F(ComposeNamesTest, AChosenNameStaysUnique) {
  raise_version();
  ASSERT_EQ(refusal(api("a", "h1")), "");
  AttachEndpoint chosen = attach_op("net", "h2", "b");
  chosen.spec.name = "APP-api-1";
  EXPECT_THAT(refusal(chosen), ::testing::HasSubstr("already exists"));
  ASSERT_EQ(refusal(api("b", "h2")), "");
  ASSERT_EQ(refusal(RenameEndpoint{id_of<EndpointId>("a"), id_of<NodeId>("h1"), "mine"}), "");
  EXPECT_THAT(refusal(RenameEndpoint{id_of<EndpointId>("b"), id_of<NodeId>("h2"), "mine"}),
              ::testing::HasSubstr("already exists"));
}

TEST_F(ComposeNamesTest, AServiceWithStorageStaysOnOneHost) {
  raise_version();
  ASSERT_EQ(refusal(api("a", "h1", "app-api-1", true)), "");
  EXPECT_EQ(refusal(api("b", "h1", "app-api-2", true)), "");
  for (const AttachEndpoint& second :
       {api("c", "h2", "app-api-1", true), api("c", "h2"), api("c", "h2", "app-api-3", true)}) {
    EXPECT_THAT(refusal(second), ::testing::HasSubstr("shoal.multi-host=true"));
  }
}

TEST_F(ComposeNamesTest, AContainerReconnectsBesideALaterReplica) {
  raise_version();
  ASSERT_EQ(refusal(api("a", "h1")), "");
  SeededRng rng(1);
  const AttachEndpoint op = api("b", "h2");
  const control::PreviousLease previous{.replaces = id_of<EndpointId>("lost")};
  EXPECT_TRUE(
      control::attach_returning(store_, op.id, "net", op.node_id, op.spec, previous, {now_, rng})
          .ok());
}

}  // namespace
}  // namespace shoal::manager
