#include "model/placement/constraint.h"

#include <gtest/gtest.h>

namespace shoal::manager {
namespace {

Node node() {
  Node out;
  out.id = NodeId(std::string(kIdLength, 'n'));
  out.spec.role = Role::kWorker;
  out.spec.labels = {{"zone", "East"}, {"rack", "old"}};
  out.description.engine_labels = {{"os", "Debian"}, {"rack", "new"}};
  out.description.hostname = "Host-1";
  out.description.os = "linux";
  out.description.architecture = "x86_64";
  out.addresses.data_path = *Ip::parse("10.1.2.3");
  return out;
}

bool allows(std::string_view text) {
  const auto constraint = Constraint::parse(text);
  EXPECT_TRUE(constraint.ok()) << text;
  return constraint.ok() && constraint->allows(node());
}

TEST(ConstraintTest, ComparesWhatNodesHave) {
  EXPECT_TRUE(allows("node.hostname==host-1"));
  EXPECT_FALSE(allows("node.hostname != HOST-1"));
  EXPECT_TRUE(allows("node.id==" + std::string(kIdLength, 'n')));
  EXPECT_TRUE(allows("node.role==worker"));
  EXPECT_TRUE(allows("node.role != manager"));
  EXPECT_TRUE(allows("node.platform.os==linux"));
  EXPECT_TRUE(allows("node.platform.arch==x86_64"));
  EXPECT_TRUE(allows("node.platform.arch == amd64"));
  EXPECT_TRUE(allows("node.labels.zone==east"));
  EXPECT_FALSE(allows("node.labels.zone!=east"));
  EXPECT_FALSE(allows("node.labels.disk==ssd"));
  EXPECT_TRUE(allows("node.labels.disk!=ssd")) << "a label that is not there equals nothing";
  EXPECT_TRUE(allows("node.ip==10.1.2.3"));
  EXPECT_TRUE(allows("node.ip==10.1.0.0/16"));
  EXPECT_FALSE(allows("node.ip==10.2.0.0/16"));
  EXPECT_TRUE(allows("node.ip!=fd00::/8"));
}

TEST(ConstraintTest, KeysIgnoreCaseButLabelNamesDoNot) {
  EXPECT_TRUE(allows("Node.Role==worker"));
  EXPECT_TRUE(allows("NODE.HOSTNAME==host-1"));
  EXPECT_TRUE(allows("node.Platform.Arch==amd64"));
  EXPECT_TRUE(allows("node.IP==10.1.0.0/16"));
  EXPECT_TRUE(allows("Node.Labels.zone==east"));
  EXPECT_FALSE(allows("node.labels.Zone==east"));
  EXPECT_EQ(spread_label("Node.Labels.Zone")->name, "Zone");
}

TEST(ConstraintTest, NodeLabelsStillCountAsEngineLabels) {
  EXPECT_TRUE(allows("Engine.Labels.zone==east"));
  EXPECT_FALSE(allows("engine.labels.disk==ssd"));
  EXPECT_TRUE(allows("engine.labels.disk!=ssd"));
  EXPECT_EQ(spread_label("engine.labels.zone")->group_of(node()), "East");
}

TEST(ConstraintTest, EngineLabelsComeFromTheDescription) {
  EXPECT_TRUE(allows("engine.labels.os==debian"));
  EXPECT_FALSE(allows("engine.labels.os!=debian"));
  EXPECT_FALSE(allows("engine.labels.os==alpine"));
  EXPECT_FALSE(allows("node.labels.os==debian"));
  EXPECT_EQ(spread_label("engine.labels.os")->group_of(node()), "Debian");
  EXPECT_EQ(spread_label("node.labels.os")->group_of(node()), "");
}

TEST(ConstraintTest, AnEngineLabelDoesNotHideTheNodeLabelOfItsName) {
  EXPECT_TRUE(allows("engine.labels.rack==new"));
  EXPECT_TRUE(allows("engine.labels.rack==old"));
  EXPECT_TRUE(allows("engine.labels.rack!=new"));
  EXPECT_FALSE(allows("engine.labels.rack==other"));
  EXPECT_EQ(spread_label("engine.labels.rack")->group_of(node()), "new");
}

TEST(ConstraintTest, SaysWhatIsPossible) {
  for (const char* text :
       {"", "node.id", "node.id=x", "node.name==x", "node.labels.==x", "node.role==leader",
        "node.ip==here", "node.hostname==", "==x", "engine.labels.==b"}) {
    const auto refused = Constraint::parse(text);
    ASSERT_FALSE(refused.ok()) << text;
    EXPECT_EQ(refused.error().code, ErrorClass::kInvalidArgument);
    EXPECT_NE(refused.error().message.find("node.labels.NAME or engine.labels.NAME"),
              std::string::npos);
  }
  EXPECT_EQ(spread_label(" node.labels.zone")->name, "zone");
  EXPECT_FALSE(spread_label("node.hostname").ok());
}

}  // namespace
}  // namespace shoal::manager
