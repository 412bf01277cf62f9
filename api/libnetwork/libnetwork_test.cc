#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/libnetwork/dockerd.h"
#include "api/libnetwork/messages.h"

namespace shoal::api::libnetwork {
namespace {

using std::chrono::seconds;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

JsonInput json(const std::string& text) { return *JsonInput::parse(text); }

template <typename T>
std::string refusal(const Result<T>& result) {
  return result ? "" : result.error().message;
}

// Returns the CreateNetwork that follows from the plugin's answer to `pool_request`.
JsonInput creation(const std::string& pool_request, const std::string& options = "{}") {
  const JsonInput pool = json(answer_pool_request(json(pool_request), "0.1.2.3")->json());
  return json(R"({"NetworkID": "n", "Options": {"com.docker.network.generic": )" + options +
              R"(}, "IPv4Data": [{"AddressSpace": "shoal", "Pool": ")" + pool["Pool"].string() +
              R"(", "Gateway": ")" + pool["Data"]["com.docker.network.gateway"].string() + "\"}]}");
}

TEST(Messages, ANetworkFindsItsPoolByTheGateway) {
  const DockerNetwork plain = *parse_new_network(creation("{}"));
  EXPECT_EQ(plain.pool_v4, "0.1.2.3");
  EXPECT_THAT(plain.subnets, IsEmpty());
  const DockerNetwork full =
      *parse_new_network(creation(R"({"Pool": "10.1.0.0/24"})", R"({"network": "shop"})"));
  EXPECT_EQ(full.pool_v4, "0.1.2.3");
  EXPECT_EQ(full.overlay, "shop");
  EXPECT_THAT(full.subnets, ElementsAre("10.1.0.0/24"));
}

TEST(Messages, PoolIdsAreAddressesThatNoHostUses) {
  EXPECT_EQ(make_pool_id(false, 0), "0.0.0.1");
  EXPECT_EQ(make_pool_id(false, 0xfffffe), "0.255.255.255");
  EXPECT_EQ(make_pool_id(true, 0xffffff), "100::1");
}

TEST(Messages, SettingsWithoutAnEffectAreRefused) {
  EXPECT_THAT(refusal(parse_new_network(creation("{}", R"({"mtu": "1"})"))), HasSubstr("\"mtu\""));
  EXPECT_THAT(refusal(answer_pool_request(json(R"({"Options": {"a": "b"}})"), "")),
              HasSubstr("IPAM option \"a\""));
  EXPECT_THAT(refusal(answer_pool_request(json(R"({"SubPool": "10.0.0.0/25"})"), "")),
              HasSubstr("--ip-range"));
  EXPECT_THAT(refusal(check_endpoint_options(json(R"({"Options": {"a": "b"}})"))),
              HasSubstr("option \"a\""));
}

TEST(Messages, NamesComeFromTheFieldsOfOldAndNewDockers) {
  const auto names = *parse_container_names(json(R"({"Name": "/app-web-1", "NetworkSettings":
      {"Networks": {"a": {"EndpointID": "e", "Aliases": ["web"],
                          "DNSNames": ["app-web-1", "web", "0123456789ab"]},
                    "stopped": {"EndpointID": "", "Aliases": null}}}})"));
  ASSERT_EQ(names.size(), 1);
  EXPECT_EQ(names.at("e").name(), "app-web-1");
  EXPECT_THAT(names.at("e").aliases(), ElementsAre("web", "0123456789ab"));
}

TEST(Messages, OnlyAContainerThatComposeCreatedHasAProject) {
  const auto aliases = [](const std::string& labels) {
    const std::string text = R"({"NetworkSettings": {"Networks": {"a": {"EndpointID": "e"}}},
        "Config": {"Labels": {"com.docker.compose.project": "shop")" +
                             labels + "}}}";
    return parse_container_names(json(text))->at("e").aliases();
  };
  EXPECT_TRUE(aliases("").empty());
  EXPECT_THAT(aliases(R"(, "com.docker.compose.oneoff": "False")"), ElementsAre(".project.shop"));
}

TEST(NetworksFile, KeepsEveryFieldAndRefusesANewerVersion) {
  const DockerNetwork network{"n", "/d.sock", "shop", true, "0.0.0.1", "100::1", {"10.0.0.0/24"}};
  const std::string text = encode_networks({{"n", network}});
  EXPECT_EQ(encode_networks(*decode_networks(text, {})), text);
  EXPECT_THAT(text, HasSubstr("10.0.0.0/24"));
  EXPECT_THAT(refusal(decode_networks(R"({"version": 2})", {})), HasSubstr("version 2"));
}

TEST(ApiSocket, IsAListenerOfTheProcessThatIsNotOneOfDockersInternalOnes) {
  const std::string table =
      "Num RefCount Protocol Flags Type St Inode Path\n"
      "0: 00000002 00000000 00010000 0001 01 1 /run/docker.sock\n"
      "0: 00000002 00000000 00010000 0001 01 2 /exec/metrics.sock\n"
      "0: 00000002 00000000 00010000 0001 01 3 /exec/libnetwork/0123456789ab.sock\n"
      "0: 00000003 00000000 00000000 0001 03 4 /a/docker.sock\n"
      "0: 00000002 00000000 00010000 0001 01     5 /srv/my engine.sock\n";
  EXPECT_EQ(choose_api_socket(table, {"2", "3", "4", "5"}), "/srv/my engine.sock");
  EXPECT_EQ(choose_api_socket(table, {"1", "5"}), "/run/docker.sock");
  EXPECT_EQ(choose_api_socket(table, {"2", "3", "4"}), std::nullopt);
}

class Comparison : public testing::Test {
 protected:
  Comparison() {
    inventory.networks["n"] = {.id = "n", .dockerd = "d", .touched = start};
    endpoint = &inventory.endpoints["now/1"];
    *endpoint->record.mutable_owner() = make_owner("n", "now", 1);
    endpoint->record.set_reference("e");
    endpoint->touched = start;
  }
  bool is_abandoned(Duration later, const std::string& instance = "now") {
    return !inventory.compare("n", NetworkView{}, instance, start + later).abandoned.empty();
  }

  const Instant start = Instant() + seconds(100);
  Inventory inventory;
  DockerEndpoint* endpoint;
};

TEST_F(Comparison, AnEndpointThatDockerIsCreatingIsSpared) {
  EXPECT_FALSE(is_abandoned(seconds(9)));
  EXPECT_TRUE(inventory.is_unsettled("d"));
  EXPECT_TRUE(is_abandoned(kCreationGrace));
  EXPECT_TRUE(is_abandoned(seconds(1), "next"));
}

TEST_F(Comparison, AViewSaysNothingAboutALaterCall) {
  endpoint->confirmed = true;
  EXPECT_FALSE(is_abandoned(-seconds(1)));
  EXPECT_TRUE(is_abandoned(seconds(1)));
}

TEST_F(Comparison, ARestoredContainerStaysAndIsInspectedUntilItHasItsName) {
  const NetworkView view = *parse_network_view(
      json(R"({"Name": "shop", "Containers": {"c": {"Name": "web", "EndpointID": "e"}}})"));
  endpoint->released = true;
  const Inventory::Differences found = inventory.compare("n", view, "next", start + seconds(60));
  EXPECT_THAT(found.abandoned, IsEmpty());
  EXPECT_THAT(found.unnamed, ElementsAre("c"));
  EXPECT_FALSE(endpoint->released);
  endpoint->container = "web";
  EXPECT_THAT(inventory.compare("n", view, "next", start + seconds(61)).unnamed, IsEmpty());
  EXPECT_FALSE(inventory.is_unsettled("d"));
}

TEST_F(Comparison, ANetworkThatDockerNeverStoredGoesAfterTheGrace) {
  EXPECT_FALSE(inventory.compare("n", std::nullopt, "now", start + seconds(1)).network_is_gone);
  EXPECT_TRUE(inventory.compare("n", std::nullopt, "now", start + kCreationGrace).network_is_gone);
}

}  // namespace
}  // namespace shoal::api::libnetwork
