#include "api/view/released_shapes.h"

#include <gtest/gtest.h>

#include "api/view/file_view.h"
#include "api/view/network_view.h"
#include "api/view/node_view.h"
#include "api/view/released_container.h"
#include "api/view/system_view.h"
#include "api/view/values.h"
#include "api/view/volume_view.h"

namespace shoal::cli {
namespace {

// Returns the JSON of the member at the end of `path`, or "absent".
std::string json_at(const Value& document, std::initializer_list<const char*> path) {
  const Value* value = &document;
  for (const char* key : path) {
    value = value->find(key);
    if (value == nullptr) return "absent";
  }
  return value->json();
}

TEST(ReleasedShapes, ADifferenceReplacesAddsOrRemovesOneMember) {
  const Value document = Value::object({{"A", 1}, {"B", Value::object({{"A", 2}, {"C", 3}})}});
  const Value result = reshaped(
      document, {{"A", Value()}, {"B.A", std::nullopt}, {"B.D", "new"}, {"E", std::nullopt}});
  EXPECT_EQ(result.json(), R"({"A":null,"B":{"C":3,"D":"new"}})");
}

TEST(ReleasedShapes, ANetworkHasAllEndpointsAndOnlyItsOwnOptions) {
  control::InspectNetworkResponse response;
  response.mutable_network()->mutable_spec()->set_driver("overlay");
  response.mutable_network()->set_vni(4097);
  common::Endpoint& remote = *response.add_endpoints();
  remote.set_id("e1");
  remote.set_node_id("n2");
  remote.add_addresses("10.0.0.2/24");
  const Value docker = docker_network_document(response.network(), response.endpoints());
  EXPECT_EQ(json_at(docker, {"Containers"}), "{}");
  EXPECT_EQ(json_at(docker, {"Options"}),
            R"({"com.docker.network.driver.overlay.vxlanid_list":"4097"})");
  const Value shoal = network_document(response);
  EXPECT_EQ(json_at(shoal, {"Containers", "e1", "IPv4Address"}), R"("10.0.0.2/24")");
  EXPECT_EQ(json_at(shoal, {"Containers", "e1", "NodeID"}), R"("n2")");
  EXPECT_EQ(json_at(shoal, {"Options"}), "{}");
  EXPECT_EQ(json_at(shoal, {"VNI"}), "4097");
  EXPECT_EQ(json_at(shoal, {"Notes"}), "absent");
  response.add_notes("a note");
  EXPECT_EQ(json_at(network_document(response), {"Notes"}), R"(["a note"])");
}

TEST(ReleasedShapes, ANodeHasItsDataPathAddress) {
  common::Node node;
  node.mutable_addresses()->set_gossip("[fd00::1]:7946");
  node.mutable_addresses()->set_data_path("10.9.0.1");
  EXPECT_EQ(json_at(docker_node_document(node, {}), {"Status"}),
            R"({"State":"unknown","Addr":"fd00::1"})");
  const Value shoal = node_document(node);
  EXPECT_EQ(json_at(shoal, {"Status", "Addr"}), R"("10.9.0.1")");
  EXPECT_EQ(json_at(shoal, {"Status", "Message"}), R"("")");
  EXPECT_EQ(json_at(shoal, {"Description", "TLSInfo"}), "absent");
  EXPECT_EQ(json_at(shoal, {"ManagerStatus"}), "absent");
}

TEST(ReleasedShapes, OnlyANodeBehindNatOrWithARelayShowsItsPaths) {
  common::Node node;
  EXPECT_EQ(json_at(node_document(node), {"Tunnel"}), "absent");
  EXPECT_EQ(json_at(node_document(node), {"Addresses", "NAT"}), "absent");
  node.mutable_tunnel()->set_direct(1);
  EXPECT_FALSE(has_indirect_paths(node));
  node.mutable_tunnel()->set_relayed(2);
  EXPECT_TRUE(has_indirect_paths(node));
  node.mutable_tunnel()->set_round_trip_us(12'460);
  node.mutable_addresses()->set_nat_address("203.0.113.7");
  EXPECT_EQ(json_at(node_row(node, false), {"Paths"}),
            R"("behind NAT, 1 direct, 2 relayed, 12.5 ms")");
  EXPECT_EQ(json_at(node_document(node), {"Addresses", "NAT"}), R"("203.0.113.7")");
  EXPECT_EQ(json_at(node_document(node), {"Tunnel", "RelayedPaths"}), "2");
}

TEST(ReleasedShapes, TheMapsOfAVolumeAreNeverNull) {
  for (const char* key : {"Labels", "Options"}) {
    EXPECT_EQ(json_at(docker_volume_document({}), {key}), "null");
    EXPECT_EQ(json_at(volume_document({}), {key}), "{}");
  }
}

TEST(ReleasedShapes, NoDocumentHasTheDataOfASecret) {
  services::File file;
  file.set_kind(services::SECRET);
  file.set_data("password");
  EXPECT_EQ(json_at(docker_file_document(file), {"Spec", "Data"}), "absent");
  EXPECT_EQ(json_at(file_document(file), {"Spec", "Data"}), "absent");
}

TEST(ReleasedShapes, AContainersNetworksAreKeyedByName) {
  containers::InspectResponse response;
  containers::Container& container = *response.mutable_container();
  container.mutable_spec()->add_networks()->set_network("n1");
  container.mutable_spec()->add_networks()->set_network("unresolved");
  (*container.mutable_status()->mutable_networks())["n1"].set_name("shop");
  container.mutable_status()->add_endpoints()->set_network_id("n1");
  const Value shoal = container_document(response);
  EXPECT_EQ(json_at(shoal, {"NetworkSettings", "Networks", "shop", "NetworkID"}), R"("n1")");
  EXPECT_EQ(json_at(shoal, {"NetworkSettings", "Networks", "n1"}), "absent");
  EXPECT_NE(json_at(shoal, {"NetworkSettings", "Networks", "unresolved"}), "absent");
}

TEST(ReleasedShapes, AContainerHasDockersAddressFieldsAndNoIngressNetwork) {
  containers::InspectResponse response;
  containers::Container& container = *response.mutable_container();
  auto& known = *container.mutable_status()->mutable_networks();
  container.mutable_spec()->add_networks()->set_network("bridge");
  container.mutable_status()->add_endpoints()->add_addresses("172.17.0.2/16");
  known["bridge"].add_gateways("172.17.0.1");
  container.mutable_spec()->add_networks()->set_network("mesh");
  container.mutable_status()->add_endpoints()->add_addresses("10.255.192.4/18");
  known["mesh"].set_ingress(true);
  const Value shoal = container_document(response);
  const auto field = [&shoal](const char* key) {
    return json_at(shoal, {"NetworkSettings", "Networks", "bridge", key});
  };
  EXPECT_EQ(field("Gateway"), R"("172.17.0.1")");
  EXPECT_EQ(field("IPPrefixLen"), "16");
  EXPECT_EQ(field("GlobalIPv6Address"), R"("")");
  EXPECT_EQ(field("Aliases"), "[]");
  EXPECT_EQ(json_at(shoal, {"NetworkSettings", "IPAddress"}), R"("172.17.0.2")");
  EXPECT_EQ(json_at(shoal, {"NetworkSettings", "Networks", "mesh"}), "absent");
}

TEST(ReleasedShapes, InfoHasShoalsVersionAndTheClusterIdOnAWorker) {
  resources::SystemDescription system;
  system.mutable_status()->set_version("0.3.0");
  EXPECT_EQ(json_at(info_document(system), {"Swarm", "Cluster"}), "absent");
  system.mutable_status()->set_cluster_id("c1");
  const Value docker = engine_info_document(system, {}, 44, false);
  EXPECT_EQ(json_at(docker, {"ServerVersion"}), R"("28.1.0")");
  EXPECT_EQ(json_at(docker, {"Swarm", "Nodes"}), "absent");
  const Value shoal = info_document(system);
  EXPECT_EQ(json_at(shoal, {"ServerVersion"}), R"("0.3.0")");
  EXPECT_EQ(json_at(shoal, {"LoggingDriver"}), R"("local")");
  EXPECT_EQ(json_at(shoal, {"Swarm", "Nodes"}), "0");
  EXPECT_EQ(json_at(shoal, {"Swarm", "Cluster"}), R"({"ID":"c1"})");
}

}  // namespace
}  // namespace shoal::cli
