#include "model/settings/container_json.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/view/container_documents.h"

namespace shoal::settings {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

struct CreateInput {
  containers::ContainerSpec spec;
  Warnings warnings;
};

Result<CreateInput> input_of(const std::string& body) {
  CreateInput out;
  out.spec = SHOAL_TRY(read_container(JsonInput::parse(body).value(), out.warnings));
  return out;
}

Value host_config_document(const containers::ContainerSpec& spec) {
  containers::Container container;
  *container.mutable_spec() = spec;
  return *write_container(container).find("HostConfig");
}

Result<CreateInput> host_input_of(const std::string& members) {
  return input_of(R"({"Image": "busybox", "HostConfig": {)" + members + "}}");
}

TEST(CreateInput, ZeroValuesGiveNoWarning) {
  const auto input = host_input_of(
      R"("MemorySwappiness": -1, "OomKillDisable": false, "BlkioWeightDevice": [], "Binds": null,
         "PidsLimit": 0, "RestartPolicy": {"Name": ""}, "LogConfig": {"Type": "", "Config": {}})");
  EXPECT_THAT(input->warnings, IsEmpty());
  EXPECT_EQ(input->spec.resources().pids(), 0);
  EXPECT_EQ(input->spec.networks(0).network(), "bridge");
}

TEST(CreateInput, IgnoredTuningGivesWarnings) {
  const auto input = host_input_of(
      R"("MemorySwappiness": 0, "BlkioWeight": 300, "NetworkMode": "host",
         "PortBindings": {"80/tcp": [{"HostPort": "80"}]},
         "LogConfig": {"Type": "awslogs", "Config": {"awslogs-group": "g", "tag": "x"}})");
  EXPECT_THAT(input->warnings, testing::UnorderedElementsAre(HasSubstr("MemorySwappiness"),
                                                             HasSubstr("ports are discarded"),
                                                             HasSubstr("HostConfig.BlkioWeight")));
  EXPECT_EQ(input->spec.log_tag(), "x");
}

TEST(CreateInput, RefusalsNameTheField) {
  const std::pair<const char*, const char*> cases[] = {
      {R"("Runtime": 1)", "HostConfig.Runtime"},
      {R"("DeviceRequests": [{"Count": -1}])", "--runtime nvidia"},
      {R"("StorageOpt": {"size": "1G"})", "HostConfig.StorageOpt"},
      {R"("Memory": "1g")", "HostConfig.Memory: expected a number"},
      {R"("Binds": ["/a:/b:rx"])", "invalid mode: rx"},
      {R"("Mounts": [{"Type": "volume", "VolumeOptions": {"Subpath": 1}}])", "Subpath"},
      {R"("Mounts": [{"Type": "bind", "TmpfsOptions": {"Mode": 1}}])", "TmpfsOptions must not"},
      {R"("RestartPolicy": {"Name": "always", "MaximumRetryCount": 2})", "on-failure"},
      {R"("LogConfig": {"Config": {"max-size": "big"}})", "max-size"},
      {R"("LogConfig": {"Type": "loki"})", "no log driver named 'loki'"},
      {R"("NetworkMode": "container:a", "PublishAllPorts": true)", "port publishing"},
      {R"("PortBindings": {"1:2/tcp": [{}]})", "invalid port specification"}};
  for (const auto& [members, words] : cases) {
    const auto input = host_input_of(members);
    ASSERT_FALSE(input.ok()) << members;
    EXPECT_THAT(input.error().message, HasSubstr(words));
  }
  EXPECT_FALSE(input_of("").ok());
  EXPECT_FALSE(input_of(R"({"Healthcheck": {"Interval": 1000}})").ok());
}

TEST(CreateInput, AnEmptyEntrypointDiffersFromNone) {
  EXPECT_FALSE(input_of(R"({"Entrypoint": null})")->spec.no_entrypoint());
  const auto cleared = input_of(R"({"Entrypoint": [""]})");
  EXPECT_TRUE(cleared->spec.no_entrypoint());
  EXPECT_TRUE(input_of(R"({"Entrypoint": []})")->spec.no_entrypoint());
  EXPECT_THAT(input_of(R"({"Entrypoint": "sh"})")->spec.entrypoint(), ElementsAre("sh"));
}

TEST(CreateInput, TheNetworkOfTheModeComesFirstAndHasThePorts) {
  const auto input = input_of(R"({
      "ExposedPorts": {"80/tcp": {}, "53/udp": {}},
      "HostConfig": {"NetworkMode": "front", "PublishAllPorts": true, "Links": ["/db:/me/store"],
                     "PortBindings": {"80": [{"HostIp": "::1"}, {"HostPort": "8080"}]}},
      "NetworkingConfig": {"EndpointsConfig": {"back": {"Aliases": ["a", "a"]}, "front": null}}})");
  const auto& networks = input->spec.networks();
  ASSERT_EQ(networks.size(), 2);
  EXPECT_EQ(networks[0].network(), "front");
  EXPECT_THAT(networks[0].spec().ports(), ElementsAre("[::1]::80/tcp", "8080:80/tcp", "53/udp"));
  EXPECT_THAT(networks[0].spec().names().links(), ElementsAre("db:store"));
  EXPECT_THAT(networks[1].spec().aliases(), ElementsAre("a"));
}

TEST(CreateInput, ManyBindingsBecomeRanges) {
  std::string bindings = R"("7/tcp": [{}])";
  for (int port = 1099; port >= 950; --port) {
    if (port == 1000) continue;
    bindings += ",\"" + std::to_string(port) + R"(/udp": [{"HostPort": ")" +
                std::to_string(port + 1) + "\"}]";
  }
  const auto input = host_input_of(R"("PortBindings": {)" + bindings + "}");
  EXPECT_THAT(input->spec.networks(0).spec().ports(),
              ElementsAre("7/tcp", "951-1000:950-999/udp", "1002-1100:1001-1099/udp"));
}

TEST(HostConfigDocument, ReturnsWhatWasSentAndCanBeSentAgain) {
  const std::string sent = R"({
      "Binds": ["/a:/b:z,rw", "data:/c"], "Tmpfs": {"/t": "size=3M"}, "NetworkMode": "default",
      "LogConfig": {"Type": "local", "Config": {"max-size": "10M"}}, "Isolation": "default",
      "Mounts": [{"Type": "bind", "Source": "/s", "Target": "/m", "ReadOnly": true,
                  "BindOptions": {"CreateMountpoint": true}}],
      "PortBindings": {"80/tcp": [{"HostIp": "127.0.0.1", "HostPort": "8080"}]},
      "Memory": 8000000, "MemorySwap": -1, "CpuQuota": 5000, "PidsLimit": 9, "OomScoreAdj": 5,
      "MaskedPaths": [], "IpcMode": "host", "VolumesFrom": ["x:ro"], "ConsoleSize": [24, 80]})";
  const Value first = host_config_document(input_of(R"({"HostConfig":)" + sent + "}")->spec);
  const JsonInput expected = JsonInput::parse(sent).value();
  for (const auto& [key, value] : expected.members()) {
    ASSERT_NE(first.find(key), nullptr) << key;
    EXPECT_EQ(first.find(key)->json(), value.value().json()) << key;
  }
  const auto again = input_of(R"({"HostConfig":)" + first.json() + "}");
  EXPECT_THAT(again->warnings, IsEmpty());
  EXPECT_EQ(host_config_document(again->spec).json(), first.json());
}

// Records of the first release have neither the image's entrypoint nor the networks' names.
TEST(ContainerDetails, DescribeAnOlderRecord) {
  containers::InspectResponse inspected;
  containers::Container& container = *inspected.mutable_container();
  container.mutable_spec()->add_command("serve");
  container.mutable_spec()->add_networks()->set_network("front");
  container.add_image_ports("443/tcp");
  for (const char* word : {"/entry", "serve"}) container.mutable_status()->add_command(word);
  common::Endpoint& endpoint = *container.mutable_status()->add_endpoints();
  endpoint.set_network_id("n1");
  endpoint.add_addresses("10.0.1.2/24");
  endpoint.add_ports("[::]:8080-8081:80-81/tcp");
  const Value details = cli::container_details(inspected);
  EXPECT_EQ(details.find("Config")->find("Entrypoint")->json(), R"(["/entry"])");
  EXPECT_EQ(details.find("Config")->find("Cmd")->json(), R"(["serve"])");
  const Value& settings = *details.find("NetworkSettings");
  EXPECT_EQ(settings.find("Ports")->json(),
            R"({"80/tcp":[{"HostIp":"::","HostPort":"8080"}],)"
            R"("81/tcp":[{"HostIp":"::","HostPort":"8081"}],"443/tcp":null})");
  const Value& front = *settings.find("Networks")->find("front");
  EXPECT_EQ(front.find("NetworkID")->text(), "n1");
  EXPECT_EQ(front.find("IPPrefixLen")->text(), "24");
}

}  // namespace
}  // namespace shoal::settings
