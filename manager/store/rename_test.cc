#include "manager/store/store_fixture.h"
#include "model/container/long_names.h"

namespace shoal::manager {
namespace {

class EndpointRenameTest : public StoreTest {
 protected:
  EndpointRenameTest() { run(network_op("shop")); }

  static AttachEndpoint attach_as(const std::string& id, const std::string& name) {
    AttachEndpoint op = attach_op("shop", "h2", id);
    op.spec.name = name;
    return op;
  }
};

TEST_F(EndpointRenameTest, TheLeaseStaysAndTheOldNameIsFree) {
  const Endpoint web = attach("shop", "h2", "web");
  EXPECT_EQ(refusal(RenameEndpoint{web.id, web.node_id, "front"}), "");
  const Endpoint& front = *store_.endpoint(web.id);
  EXPECT_EQ(front.spec.name, "front");
  EXPECT_EQ(front.addresses, web.addresses);
  EXPECT_EQ(front.mac, web.mac);
  EXPECT_TRUE(run(RenameEndpoint{web.id, web.node_id, "front"}).changes.empty());
  EXPECT_EQ(refusal(attach_as("second", "web")), "");
  EXPECT_THAT(refusal(attach_as("third", "FRONT")), testing::StartsWith("already_exists"));
  EXPECT_EQ(refusal(RenameEndpoint{web.id, web.node_id, "Front"}), "");
}

TEST_F(EndpointRenameTest, Refusals) {
  const Endpoint web = attach("shop", "h2", "web");
  attach("shop", "h3", "db");
  const auto refused_with = [&](const RenameEndpoint& op, const char* code) {
    EXPECT_THAT(refusal(op), testing::StartsWith(code));
    EXPECT_EQ(*store_.endpoint(web.id), web);
  };
  refused_with({web.id, web.node_id, "DB"}, "already_exists");
  refused_with({web.id, web.node_id, "a b"}, "invalid_argument");
  refused_with({web.id, web.node_id, std::string(256, 'a')}, "invalid_argument");
  refused_with({web.id, id_of<NodeId>("h3"), "front"}, "permission_denied");
  refused_with({id_of<EndpointId>("none"), web.node_id, "front"}, "not_found");
}

TEST_F(EndpointRenameTest, ALongNameCollidesWithItsAbbreviation) {
  const std::string name(255, 'a');
  EXPECT_EQ(refusal(attach_as("short", abbreviate_name(name))), "");
  EXPECT_THAT(refusal(attach_as("long", name)), testing::StartsWith("already_exists"));
  EXPECT_EQ(detach("short"), "");
  EXPECT_EQ(refusal(attach_as("long", name)), "");
}

}  // namespace
}  // namespace shoal::manager
