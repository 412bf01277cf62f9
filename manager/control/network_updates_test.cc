// Requests, stages and results of `network update`, against a real store.
#include "manager/control/network_updates.h"

#include "manager/control/network_update_steps.h"
#include "manager/store/store_fixture.h"

namespace shoal::manager::control {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// The unencrypted network "shop" has endpoints on h1 and h2, but none on h3.
class NetworkUpdateTest : public StoreTest {
 protected:
  using Stage = NetworkUpdate::Stage;
  using Presence = NetworkUpdateSteps::Presence;

  NetworkUpdateTest() {
    for (const char* name : {"h1", "h2", "h3"}) describe(name, {"vxlan", "tun"});
    EXPECT_EQ(refusal(RaiseClusterVersion{state_version()}), "");
    CreateNetwork op = network_op("shop");
    op.spec.subnets.emplace_back().subnet = prefix("10.44.0.0/29");
    EXPECT_EQ(refusal(op), "");
    attach("shop", "h1", "a");
    attach("shop", "h2", "b");
  }

  void describe(const std::string& name, std::vector<std::string> features) {
    NodeDescription description = test_node(name).description;
    description.state_version = state_version();
    description.tunnel_key = std::string(kTunnelKeySize, name.back());
    description.features = std::move(features);
    description.host_routes = {prefix("192.168.1.0/24")};
    EXPECT_EQ(refusal(UpdateNode{.id = id_of<NodeId>(name), .description = description}), "");
  }

  const Network& shop() const { return *store_.network(id_of<NetworkId>("shop")); }
  Stage stage() const { return shop().update.stage; }

  Presence presence_of(const Node& node) const {
    const auto found = presence_.find(node.description.hostname);
    return found == presence_.end() ? Presence::kConnected : found->second;
  }

  // Returns "" or the error.
  std::string begin(NetworkUpdateRequest request) {
    if (request.network.empty()) request.network = "shop";
    const auto op = begin_network_update(
        store_, request, [this](const Node& node) { return presence_of(node) == Presence::kDown; });
    if (!op) return op.error().message;
    return op->has_value() ? refusal(**op) : "";
  }
  std::string encrypt(bool force = false) {
    return begin({.options = {{"encrypted", ""}}, .force = force});
  }
  std::string add_subnet(const char* subnet) {
    return begin({.edit = {.added_subnets = {prefix(subnet)}}});
  }

  void report(const std::string& node, const std::string& unreachable = "",
              const std::string& problem = "") {
    NetworkProgress progress{shop().id, shop().version, {}, problem};
    if (!unreachable.empty()) progress.unreachable.push_back(id_of<NodeId>(unreachable));
    steps_.reported(id_of<NodeId>(node), std::move(progress));
  }
  Stage step() {
    for (const UpdateNetwork& op : steps_.take_commands(instant_)) EXPECT_EQ(refusal(op), "");
    return stage();
  }
  Stage step_after(Duration time) {
    step();
    instant_ = instant_ + time;
    return step();
  }
  Stage confirm(const std::vector<std::string>& nodes = {"h1", "h2", "h3"}) {
    for (const std::string& node : nodes) report(node);
    return step();
  }
  // Returns the error, or else the first warning, or "".
  std::string result(bool force = false) const {
    const auto warnings = network_update_result(store_, shop(), force);
    if (!warnings) return "error: " + warnings.error().message;
    return warnings->empty() ? "" : warnings->front();
  }

  std::map<std::string, Presence> presence_;
  NetworkUpdateSteps steps_{store_, [this](const Node& node) { return presence_of(node); }};
  Instant instant_{1'000'000'000};
};

TEST_F(NetworkUpdateTest, EveryNodeAcceptsTheNewTransportBeforeAnySendsByIt) {
  ASSERT_EQ(begin({.options = {{"encrypted", "true"}}, .edit = {.added_labels = {{"a", "1"}}}}),
            "");
  EXPECT_EQ(shop().update.to, OverlayTransport::kTunnel);
  EXPECT_EQ(confirm({"h1"}), Stage::kCheck);
  EXPECT_EQ(steps_.progress(shop()),
            "checking the paths by the encrypted tunnel, waiting for node h2");
  EXPECT_THAT(explain_overlay(shop(), store_.nodes()), ElementsAre(HasSubstr("is checking")));
  EXPECT_FALSE(is_encrypted(shop().spec));
  EXPECT_THAT(shop().spec.labels, IsEmpty());

  const uint64_t checked = shop().version;
  EXPECT_EQ(confirm({"h2"}), Stage::kSwitch);
  EXPECT_TRUE(is_encrypted(shop().spec));
  EXPECT_EQ(shop().spec.labels, (Labels{{"a", "1"}}));
  steps_.reported(id_of<NodeId>("h2"), {shop().id, checked});
  EXPECT_EQ(confirm({"h1"}), Stage::kSwitch) << "a report of an earlier stage does not count";
  EXPECT_EQ(confirm({"h2"}), Stage::kFinish);
  EXPECT_EQ(confirm({"h1", "h2"}), Stage::kFinish) << "h3 could still attach by the old spec";
  EXPECT_EQ(confirm({"h3"}), Stage::kNone);
  EXPECT_EQ(result(), "");
  EXPECT_THAT(store_.updating_networks(), IsEmpty());
}

TEST_F(NetworkUpdateTest, ABrokenPathIsRefusedAndUndoneEvenWithForce) {
  const NetworkSpec before = shop().spec;
  ASSERT_EQ(begin({.options = {{"encrypted", ""}},
                   .edit = {.added_subnets = {prefix("10.44.1.0/24")}},
                   .force = true}),
            "");
  report("h1", "h2");
  report("h2");
  EXPECT_EQ(step_after(kUpdateCheckTimeout), Stage::kFinish);
  EXPECT_EQ(shop().update.to, OverlayTransport::kVxlan);
  EXPECT_EQ(confirm(), Stage::kNone);
  EXPECT_TRUE(shop().spec == before);
  EXPECT_EQ(shop().subnets.size(), 1U);
  EXPECT_EQ(result(true),
            "error: network \"shop\" was not changed: node h1 cannot reach node h2 by the "
            "encrypted tunnel; open 7947/udp between the nodes");
}

TEST_F(NetworkUpdateTest, APathMayComeUpDuringTheCheck) {
  ASSERT_EQ(encrypt(), "");
  report("h1", "h2");
  report("h2");
  EXPECT_EQ(step_after(kUpdateCheckTimeout / 2), Stage::kCheck);
  EXPECT_EQ(confirm({"h1"}), Stage::kSwitch);
}

TEST_F(NetworkUpdateTest, ANodesProblemRefusesTheCheck) {
  ASSERT_EQ(encrypt(true), "");
  report("h1");
  report("h2", "", "cannot create tunnel0");
  step_after(kUpdateCheckTimeout);
  EXPECT_EQ(shop().update.refusal, "node h2: cannot create tunnel0");
}

TEST_F(NetworkUpdateTest, ASilentNodeRefusesTheCheck) {
  ASSERT_EQ(encrypt(), "");
  report("h1", "h2");
  EXPECT_EQ(step_after(kUpdateCheckTimeout), Stage::kFinish);
  EXPECT_THAT(shop().update.refusal, HasSubstr("node h2 did not answer"));
  EXPECT_FALSE(is_encrypted(shop().spec));
}

TEST_F(NetworkUpdateTest, ANodeWithoutASessionIsAwaitedOnlyBriefly) {
  presence_["h2"] = Presence::kDisconnected;
  ASSERT_EQ(encrypt(), "");
  EXPECT_EQ(confirm({"h1"}), Stage::kCheck);
  EXPECT_EQ(step_after(kUpdateSessionGrace), Stage::kFinish);
  EXPECT_THAT(shop().update.refusal, HasSubstr("--force"));
}

TEST_F(NetworkUpdateTest, OnlyForceLeavesOutANodeThatIsDown) {
  presence_["h2"] = presence_["h3"] = Presence::kDown;
  EXPECT_THAT(encrypt(), HasSubstr("was not changed: node h2 did not answer"));
  EXPECT_THAT(add_subnet("10.44.1.0/24"), HasSubstr("node h2 did not answer"));
  EXPECT_EQ(shop().update.id, 0U);

  ASSERT_EQ(encrypt(true), "");
  report("h1", "h2");
  EXPECT_EQ(step(), Stage::kSwitch);
  EXPECT_EQ(confirm({"h1"}), Stage::kFinish);
  EXPECT_EQ(confirm({"h1"}), Stage::kNone);
  EXPECT_THAT(result(true), testing::StartsWith("the update of network \"shop\" is stored, but "
                                                "node h2 did not confirm it"));
  EXPECT_THAT(result(false), testing::StartsWith("error: "));

  presence_.clear();
  ASSERT_EQ(encrypt(), "");
  EXPECT_EQ(stage(), Stage::kFinish) << "a second run only verifies";
  EXPECT_EQ(confirm(), Stage::kNone);
  EXPECT_EQ(result(), "");
}

TEST_F(NetworkUpdateTest, AProblemOfANodeWithoutAnEndpointIsNoConfirmation) {
  ASSERT_EQ(encrypt(), "");
  report("h3", "", "cannot remove an interface");
  ASSERT_EQ(confirm({"h1", "h2"}), Stage::kSwitch);
  ASSERT_EQ(confirm({"h1", "h2"}), Stage::kFinish);
  report("h3", "", "cannot remove an interface");
  EXPECT_EQ(confirm({"h1", "h2"}), Stage::kFinish);
  EXPECT_EQ(step_after(kUpdateStageTimeout), Stage::kNone);
  EXPECT_THAT(shop().update.unconfirmed, ElementsAre(id_of<NodeId>("h3")));
  EXPECT_THAT(result(), HasSubstr("(node h3: cannot remove an interface)"));

  ASSERT_EQ(encrypt(), "");
  report("h3", "", "cannot remove an interface");
  EXPECT_EQ(confirm({"h1", "h2"}), Stage::kFinish);
  EXPECT_EQ(confirm({"h3"}), Stage::kNone);
  EXPECT_EQ(result(), "");
}

TEST_F(NetworkUpdateTest, AfterTheSwitchNoNodeHoldsTheUpdateBack) {
  ASSERT_EQ(encrypt(true), "");
  ASSERT_EQ(confirm(), Stage::kSwitch);
  report("h1");
  EXPECT_EQ(step_after(kUpdateStageTimeout), Stage::kFinish);
  report("h1");
  report("h2", "", "the disk is full");
  EXPECT_EQ(step_after(kUpdateStageTimeout), Stage::kNone);
  EXPECT_TRUE(is_encrypted(shop().spec));
  EXPECT_THAT(shop().update.unconfirmed, ElementsAre(id_of<NodeId>("h2")));
  EXPECT_THAT(result(true), testing::AllOf(testing::StartsWith("error: "),
                                           HasSubstr("(node h2: the disk is full)")));
}

TEST_F(NetworkUpdateTest, ANewLeaderContinuesFromALoadedStore) {
  ASSERT_EQ(encrypt(), "");
  ASSERT_EQ(confirm(), Stage::kSwitch);
  Store loaded;
  for (Object& object : store_.objects()) loaded.load(std::move(object));
  ASSERT_TRUE(loaded.finish_load(store_.applied_index()).ok());
  store_ = std::move(loaded);
  steps_.clear();
  presence_["h2"] = Presence::kUnknown;
  report("h1");
  EXPECT_EQ(step_after(kUpdateSessionGrace), Stage::kSwitch);
  EXPECT_EQ(confirm({"h2"}), Stage::kFinish);
}

TEST_F(NetworkUpdateTest, TheNodesOfTheNetworkMayChangeDuringTheCheck) {
  ASSERT_EQ(encrypt(), "");
  attach("shop", "h3", "c");
  EXPECT_EQ(confirm({"h1", "h2"}), Stage::kCheck);
  ASSERT_EQ(refusal(RemoveNode{id_of<NodeId>("h3"), true}), "");
  EXPECT_EQ(step(), Stage::kSwitch);

  detach("a");
  detach("b");
  ASSERT_EQ(refusal(RemoveNetwork{shop().id}), "");
  EXPECT_THAT(store_.updating_networks(), IsEmpty());
  EXPECT_TRUE(steps_.take_commands(instant_).empty());
}

TEST_F(NetworkUpdateTest, ARepeatedRequestJoinsAndAnotherIsRefused) {
  ASSERT_EQ(encrypt(), "");
  const Network begun = shop();
  EXPECT_EQ(begin({.options = {{"encrypted", "true"}}}), "");
  EXPECT_EQ(shop().version, begun.version);
  EXPECT_THAT(begin({.options = {{"encrypted", "false"}}}), HasSubstr("another update"));
  EXPECT_EQ(encrypt(true), "");
  EXPECT_TRUE(shop().update.force);
  EXPECT_EQ(shop().update.id, begun.update.id);
  EXPECT_THAT(refusal(UpdateNetwork{begun.id, begun.version, {}}), HasSubstr("out of sequence"));
}

TEST_F(NetworkUpdateTest, EncryptionKeepsItsBackEndAndCanBeTurnedOff) {
  EXPECT_THAT(begin({.options = {{"encryption", "esp"}}}), HasSubstr("node h1 cannot use"));
  for (const char* name : {"h1", "h2"}) describe(name, {"tun", "esp"});
  ASSERT_EQ(begin({.options = {{"encryption", "esp"}}}), "");
  for (int i = 0; i < 3; ++i) confirm();
  ASSERT_EQ(encrypt(), "");
  EXPECT_EQ(confirm(), Stage::kNone);
  EXPECT_TRUE(is_by_esp(shop().spec));

  ASSERT_EQ(begin({.options = {{"encrypted", "false"}}}), "");
  EXPECT_EQ(shop().update.from, OverlayTransport::kEsp);
  for (int i = 0; i < 3; ++i) confirm();
  EXPECT_THAT(shop().spec.options, IsEmpty());
  EXPECT_EQ(shop().spec.sent_options, (Labels{{"encrypted", "false"}}));
}

TEST_F(NetworkUpdateTest, AnAddedSubnetGivesAddressesOnceTheFirstIsFull) {
  for (const char* name : {"c", "d", "e"}) attach("shop", "h1", name);
  EXPECT_THAT(refusal(attach_op("shop", "h1", "f")),
              testing::EndsWith("0 free; detach endpoints, or run `shoal network update "
                                "--subnet-add SUBNET shop`"));
  for (int i = 0; i < 2; ++i) {
    ASSERT_EQ(add_subnet("10.44.1.0/24"), "");
    EXPECT_EQ(confirm(), Stage::kNone);
  }
  EXPECT_EQ(shop().subnets.size(), 2U);
  EXPECT_EQ(attach("shop", "h1", "f").addresses.front().str(), "10.44.1.2/24");
  CreateNetwork other = network_op("other");
  other.spec.subnets.emplace_back().subnet = prefix("10.44.1.128/25");
  EXPECT_THAT(refusal(other), HasSubstr("of network \"shop\""));
}

TEST_F(NetworkUpdateTest, AnAddedSubnetIsCheckedAsAtCreation) {
  EXPECT_THAT(add_subnet("10.44.0.0/24"), HasSubstr("overlaps subnet 10.44.0.0/29"));
  EXPECT_THAT(add_subnet("10.44.1.1/24"), HasSubstr("host bits"));
  EXPECT_THAT(add_subnet("127.0.0.0/24"), HasSubstr("reserved range"));
  EXPECT_THAT(add_subnet("0.0.0.0/24"), HasSubstr("specify its address"));
  EXPECT_THAT(add_subnet("fd00::/64"), HasSubstr("has no IPv6"));
  EXPECT_THAT(add_subnet("192.168.0.0/16"), HasSubstr("route 192.168.1.0/24 of node h1"));
  NetworkUpdateRequest many;
  for (int i = 0; i < 16; ++i) {
    many.edit.added_subnets.push_back(prefix("10.45." + std::to_string(i) + ".0/24"));
  }
  EXPECT_THAT(begin(many), HasSubstr("the limit is 16"));
}

TEST_F(NetworkUpdateTest, ASubnetThatIsTakenDuringTheCheckRefusesTheWholeUpdate) {
  ASSERT_EQ(
      begin({.options = {{"encrypted", ""}}, .edit = {.added_subnets = {prefix("10.9.0.0/24")}}}),
      "");
  CreateNetwork other = network_op("other");
  other.spec.subnets.emplace_back().subnet = prefix("10.9.0.0/24");
  ASSERT_EQ(refusal(other), "");
  EXPECT_EQ(confirm(), Stage::kFinish);
  EXPECT_THAT(shop().update.refusal, HasSubstr("of network \"other\""));
  EXPECT_FALSE(is_encrypted(shop().spec));
}

TEST_F(NetworkUpdateTest, AnUpdateDoesNotMoveTheSearchForAVni) {
  ASSERT_EQ(refusal(network_op("other")), "");
  const uint32_t next = store_.cluster()->next_vni.value;
  ASSERT_EQ(encrypt(), "");
  Store loaded;
  for (Object& object : store_.objects()) loaded.load(std::move(object));
  ASSERT_TRUE(loaded.finish_load(store_.applied_index()).ok());
  EXPECT_EQ(store_.cluster()->next_vni.value, next);
  EXPECT_EQ(loaded.cluster()->next_vni.value, next);
}

TEST_F(NetworkUpdateTest, LabelsAndAttachableNeedNoNode) {
  presence_["h2"] = Presence::kDown;
  ASSERT_EQ(begin({.edit = {.added_labels = {{"a", "1"}, {"b", "2"}}}}), "");
  EXPECT_EQ(step_after(kUpdateNoticeTimeout), Stage::kNone);
  EXPECT_EQ(result(), "");
  ASSERT_EQ(begin({.edit = {.removed_labels = {"a", "missing"}}}), "");
  EXPECT_EQ(shop().spec.labels, (Labels{{"b", "2"}}));
  confirm();

  EXPECT_THAT(begin({.edit = {.attachable = false}}), HasSubstr("while a (node h1) is attached"));
  detach("a");
  detach("b");
  ASSERT_EQ(begin({.edit = {.attachable = false}}), "");
  confirm();
  EXPECT_THAT(refusal(attach_op("shop", "h1", "a")), HasSubstr("update --attachable shop"));
  ASSERT_EQ(begin({.edit = {.attachable = true}}), "");
  EXPECT_EQ(refusal(attach_op("shop", "h1", "a")), "");
}

TEST_F(NetworkUpdateTest, AStackKeepsTheLabelOfItsNetwork) {
  const std::string key = "com.docker.stack.namespace";
  ASSERT_EQ(begin({.edit = {.added_labels = {{key, "shop"}}}}), "");
  confirm();
  CreateService service;
  service.id = id_of<ServiceId>("web");
  service.spec.name = "shop_web";
  service.spec.labels[key] = "shop";
  service.spec.task.image = "nginx";
  ASSERT_EQ(refusal(service), "");
  EXPECT_THAT(begin({.edit = {.removed_labels = {key}}}), HasSubstr("has services"));
  ASSERT_EQ(refusal(RemoveService{service.id}), "");
  EXPECT_EQ(begin({.edit = {.removed_labels = {key}}}), "");
}

TEST_F(NetworkUpdateTest, RefusesWhatCannotChange) {
  EXPECT_THAT(begin({}), HasSubstr("nothing to change"));
  EXPECT_THAT(begin({.options = {{"encrypt", ""}}}), HasSubstr("\"encrypt\" cannot be updated"));
  EXPECT_THAT(begin({.options = {{"encrypted", "maybe"}}}), HasSubstr("maybe"));
  EXPECT_THAT(begin({.options = {{"encrypted", "false"}, {"encryption", "esp"}}}),
              HasSubstr("contradict"));
  EXPECT_THAT(begin({.edit = {.added_labels = {{"shoal.allow.in", "none"}}}}),
              HasSubstr("has no effect on a network"));
  EXPECT_THAT(begin({.edit = {.added_labels = {{"a", ""}}, .removed_labels = {"a"}}}),
              HasSubstr("both added and removed"));

  CreateNetwork ingress = network_op("ingress");
  ingress.spec.attachable = false;
  ingress.spec.ingress = true;
  ingress.spec.subnets.emplace_back().subnet = prefix("10.255.192.0/18");
  ASSERT_EQ(refusal(ingress), "");
  EXPECT_THAT(begin({.network = "ingress", .edit = {.attachable = true}}),
              HasSubstr("cannot be attachable"));
  EXPECT_THAT(begin({.network = "ingress", .edit = {.added_subnets = {prefix("10.3.200.0/24")}}}),
              HasSubstr("last two bytes"));
  EXPECT_EQ(begin({.network = "ingress", .edit = {.added_subnets = {prefix("10.255.128.0/18")}}}),
            "");
  EXPECT_NE(store_.ingress(), nullptr);

  CreateNetwork lan = network_op("lan");
  lan.spec.driver = "macvlan";
  lan.spec.swarm_scope = true;
  ASSERT_EQ(refusal(lan), "");
  EXPECT_THAT(begin({.network = "lan", .edit = {.attachable = true}}), HasSubstr("only overlay"));
}

using NetworkUpdateVersionTest = StoreTest;

TEST_F(NetworkUpdateVersionTest, NeedsAllNodesUpgraded) {
  ASSERT_EQ(refusal(network_op("shop")), "");
  const auto op = begin_network_update(store_, {.network = "shop", .edit = {.attachable = true}},
                                       [](const Node&) { return false; });
  ASSERT_FALSE(op.ok());
  EXPECT_THAT(op.error().message, HasSubstr("on all nodes: upgrade or remove h1, h2, h3"));
}

}  // namespace
}  // namespace shoal::manager::control
