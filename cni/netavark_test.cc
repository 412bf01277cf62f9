#include "cni/netavark.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/codec/json.h"
#include "cni/settings.h"

namespace shoal::cni {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

boost::json::object netavark_json(std::string_view text) {
  return parse_json(text).value().as_object();
}

boost::json::object setup_input(const std::string& ports) {
  return netavark_json(R"({"container_id": "c0ffee", "container_name": "web",
    "network": {"name": "blue", "options": {"network": "shop", "socket": "/run/other.sock"}},
    "network_options": {"interface_name": "eth1", "aliases": ["web", "www"],
                        "static_ips": ["10.0.0.9"], "static_mac": "02:00:00:00:00:09"},
    "port_mappings": )" +
                       ports + "}");
}

TEST(Netavark, CreateTurnsOffPodmansIpamAndDnsAndKeepsTheRest) {
  const auto network = netavark_network(netavark_json(
      R"({"name": "shop", "id": "1", "driver": "shoal", "dns_enabled": true, "internal": false,
          "labels": {"a": "b"}})"));
  ASSERT_TRUE(network);
  EXPECT_EQ(*network, netavark_json(R"({"name": "shop", "id": "1", "driver": "shoal",
    "dns_enabled": false, "internal": false, "labels": {"a": "b"},
    "ipam_options": {"driver": "none"}})"));
}

TEST(Netavark, CreateRefusesWhatShoalsNetworkDecides) {
  for (const auto& [field, named] :
       {std::pair(R"("subnets": [{"subnet": "10.0.0.0/24"}])", "--subnet"),
        std::pair(R"("internal": true)", "--internal"),
        std::pair(R"("ipam_options": {"driver": "dhcp"})", "--ipam-driver"),
        std::pair(R"("options": {"mtu": "1400"})", "mtu"),
        std::pair(R"("options": {"socket": "relative"})", "absolute path")}) {
    const auto network =
        netavark_network(netavark_json(std::string(R"({"name": "shop", )") + field + "}"));
    ASSERT_FALSE(network) << field;
    EXPECT_THAT(network.error().message, HasSubstr(named));
  }
}

TEST(Netavark, SetupHasTheContainersNamesAddressesAndPorts) {
  const auto request = netavark_request(Command::kAdd, "/run/netns/a", setup_input(R"([
    {"host_ip": "", "host_port": 8000, "container_port": 80, "range": 3, "protocol": "tcp,udp"},
    {"host_ip": "::1", "host_port": 53, "container_port": 53, "range": 1, "protocol": "udp"}])"));
  ASSERT_TRUE(request) << request.error().message;
  EXPECT_EQ(request->socket, "/run/other.sock");
  EXPECT_EQ(request->environment.ifname, "eth1");
  const auto settings = settings_of(*request, parse_arguments(request->environment.args).value());
  ASSERT_TRUE(settings);
  EXPECT_EQ(settings->network(), "shop");
  EXPECT_EQ(settings->name(), "web");
  EXPECT_EQ(settings->mac(), "02:00:00:00:00:09");
  EXPECT_THAT(settings->aliases(), ElementsAre("www"));
  EXPECT_THAT(settings->addresses(), ElementsAre("10.0.0.9"));
  EXPECT_THAT(settings->ports(),
              ElementsAre("8000-8002:80-82/tcp", "8000-8002:80-82/udp", "[::1]:53:53/udp"));
}

TEST(Netavark, BadPortsFailASetupButNotItsTeardown) {
  for (const char* ports :
       {"7", "[{}]", R"([{"host_port": 1, "container_port": 1, "range": 9000000000}])",
        R"([{"host_port": 1, "container_port": 1, "range": 30000, "protocol": "tcp,udp"}])"}) {
    EXPECT_FALSE(netavark_request(Command::kAdd, "/run/netns/a", setup_input(ports))) << ports;
    EXPECT_TRUE(netavark_request(Command::kDel, "/run/netns/a", setup_input(ports))) << ports;
  }
}

TEST(Netavark, TheStatusHasTheInterfaceAndTheResolver) {
  const auto status = netavark_status(netavark_json(R"({
    "interfaces": [{"name": "eth0", "mac": "02:00:00:00:00:09"}],
    "ips": [{"address": "10.0.0.9/24", "gateway": "10.0.0.1"}, {"address": "fd00::9/64"}],
    "dns": {"nameservers": ["127.0.0.11"]}})"));
  ASSERT_TRUE(status);
  EXPECT_EQ(*status, netavark_json(R"({"dns_server_ips": ["127.0.0.11"], "dns_search_domains": [],
    "interfaces": {"eth0": {"mac_address": "02:00:00:00:00:09", "subnets": [
      {"ipnet": "10.0.0.9/24", "gateway": "10.0.0.1"}, {"ipnet": "fd00::9/64"}]}}})"));
}

}  // namespace
}  // namespace shoal::cni
