#include "model/spec/task_spec.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

namespace shoal {
namespace {

using testing::HasSubstr;

// `container` is a ContainerSpec in protobuf's text format.
manager::ServiceSpec service_with(const std::string& container) {
  containers::ContainerSpec parsed;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(container, &parsed)) << container;
  manager::ServiceSpec spec;
  spec.name = "web";
  spec.labels = {{"tier", "front"}};
  spec.task.image = "busybox";
  spec.task.container = parsed.SerializeAsString();
  return spec;
}

std::string error_of(const manager::ServiceSpec& spec) {
  const Status status = check_tasks_can_run(spec);
  return status.ok() ? "" : status.error().message;
}

TEST(TaskSpec, AContainerThatNoNodeCanRunIsRefused) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"stop_signal: 'BOGUS'", "Invalid signal: BOGUS"},
      {"cap_add: 'FLY'", "unknown capability"},
      {"working_dir: 'srv'", "absolute path"},
      {"ulimits { name: 'files' }", "invalid ulimit type"},
      {"resources { memory: 1024 }", "6MB"},
      {"resources { nano_cpus: 1024 }", "0.01 CPUs"},
      {"mounts { type: 'bind' source: 'data' target: '/d' }", "must be absolute"},
      {"mounts { type: 'volume' source: '{{.Task.Slot}}/x' target: '/d' }", "volume name"},
      {"env: 'A={{.Nope}}'", "is not known"},
      {"env: 'A={{.Service.Labels.nope}}'", "is not known"},
      {"env: '=1'", "invalid environment variable"},
      {"hostname: 'a b'", "hostname"},
      {"hostname: '{{.Task.ID}}{{.Task.ID}}{{.Task.ID}}'", "hostname"},
      {"names { servers: 'resolver' }", "resolver"},
      {"names { search: 'a..b' }", "search domain"},
      {"names { hosts: 'db' }", "NAME:ADDRESS"},
      {"sysctls { key: 'vm.swappiness' value: '1' }", "is not allowed"},
      {"network_mode: 'host' sysctls { key: 'net.core.somaxconn' value: '1' }", "--network host"},
      {"no_entrypoint: true", "No command specified"}};
  for (const auto& [container, words] : cases) {
    EXPECT_THAT(error_of(service_with(container)), HasSubstr(words)) << container;
  }
  manager::ServiceSpec spec = service_with("");
  spec.task.image = "Busybox";
  EXPECT_THAT(error_of(spec), HasSubstr("invalid reference format"));
  spec.task.container = "\xff";
  EXPECT_THAT(error_of(spec), HasSubstr("not a valid ContainerSpec"));
}

TEST(TaskSpec, TemplatesAndSettingsThatDependOnTheNodeAreAccepted) {
  for (const char* container :
       {"", "hostname: '{{.Task.Name}}'", "env: 'A={{.Service.Labels.tier}}'",
        "mounts { type: 'volume' source: '{{.Node.Hostname}}' target: '/{{.Task.Slot}}' }",
        "mounts { type: 'bind' source: '/not/here' target: '/d' }",
        "names { hosts: 'db:host-gateway' }", "sysctls { key: 'net/core/somaxconn' value: '1' }"}) {
    EXPECT_EQ(error_of(service_with(container)), "") << container;
  }
}

Result<containers::ContainerSpec> expanded(const std::string& container) {
  manager::Task task;
  task.slot = 3;
  const manager::Labels labels = {{"com", "1"}, {"com.example.tier", "front"}, {"my-key", "v"}};
  return expand_task_spec(service_with(container).task,
                          {task, "web", labels, NodeId(), "h1", "linux", "aarch64"});
}

TEST(TaskSpec, TemplatesExpandAsInSwarm) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"web-{{.Task.Slot}}.{{ .Node.Hostname }}!", "web-3.h1!"},
      {"{ }", "{ }"},
      {"{{.Node.Platform.OS}}/{{.Node.Platform.Architecture}}", "linux/aarch64"},
      {R"({{index .Service.Labels "com.example.tier"}}{{index .Service.Labels "no"}})", "front"},
      {R"({{"{{"}}.Name}})", "{{.Name}}"},
      {R"({{join "-" .Service.Name .Task.Slot}})", "web-3"},
      {R"({{if eq .Task.Slot "3"}}third{{end}})", "third"},
      {"{{.Service.Labels.com.example.tier}} {{.Service.Labels.my-key}}", "front v"}};
  for (const auto& [text, result] : cases) {
    const auto spec = expanded("env: 'A=" + text + "'");
    ASSERT_TRUE(spec.ok()) << spec.error().message;
    EXPECT_EQ(spec->env(0), "A=" + result);
  }
  const auto spec = expanded(
      "mounts { volume_options { key: 'device' value: ':/{{.Task.Slot}}' }"
      "         volume_labels { key: 'node' value: '{{.Node.Hostname}}' } }");
  EXPECT_EQ(spec->mounts(0).volume_options().at("device"), ":/3");
  EXPECT_EQ(spec->mounts(0).volume_labels().at("node"), "h1");
}

TEST(TaskSpec, OnlyNamedVolumesOnTheNodeAreLocal) {
  const manager::ServiceSpec spec = service_with(R"(
      mounts { type: 'volume' source: 'data-{{.Task.Slot}}' }
      mounts { type: 'volume' source: 'disk' volume_options { key: 'device' value: '/dev/sdb' } }
      mounts { type: 'volume' source: 'nfs' volume_options { key: 'device' value: ':/export' } }
      mounts { type: 'volume' source: 'of-plugin' volume_driver: 'store' }
      mounts { type: 'volume' source: 'scratch-{{.Task.ID}}' }
      mounts { type: 'volume' }
      mounts { type: 'bind' source: '/srv' })");
  EXPECT_THAT(summarize_container(spec.task).local_volumes,
              testing::ElementsAre("data-{{.Task.Slot}}", "disk"));
}

TEST(TaskSpec, OnlyWritableVolumesOfServersAndPluginsAreShared) {
  const auto shares = [](const std::string& fields) {
    const manager::ServiceSpec spec = service_with("mounts { type: 'volume' " + fields + " }");
    return summarize_container(spec.task).writes_shared_volume;
  };
  const auto device = [](const std::string& name) {
    return "source: 'v' volume_options { key: 'device' value: '" + name + "' }";
  };
  EXPECT_TRUE(shares(device(":/export")));
  EXPECT_TRUE(shares(device("//server/share")));
  EXPECT_TRUE(shares("source: 'v' volume_driver: 'store'"));
  EXPECT_FALSE(shares(device(":/export") + " read_only: true"));
  EXPECT_FALSE(shares(device("tmpfs")));
  EXPECT_FALSE(shares(device("/dev/disk/by-path/pci-0:1")));
  EXPECT_FALSE(shares("source: 'v-{{.Task.ID}}' volume_driver: 'store'"));
}

TEST(TaskSpec, LogsAndTheSystemsFilesAreNoData) {
  const manager::ServiceSpec spec = service_with(R"(
      mounts { type: 'bind' source: '/var/log/web' }
      mounts { type: 'bind' source: '/var/run/docker.sock' }
      mounts { type: 'bind' source: '/srv/{{.Task.ID}}' }
      mounts { type: 'bind' source: '/var/logbook' })");
  EXPECT_THAT(summarize_container(spec.task).data_paths, ::testing::ElementsAre("/var/logbook"));
}

TEST(TaskSpec, ADeviceCountsAsAWritableMount) {
  EXPECT_FALSE(summarize_container(service_with("pid_mode: 'host'").task).has_writable_mount);
  for (const char* text : {"devices { host_path: '/dev/sdb' }", "privileged: true"}) {
    EXPECT_TRUE(summarize_container(service_with(text).task).has_writable_mount) << text;
  }
}

TEST(TaskSpec, AnAnonymousVolumeLastsOnlyForASoleReplica) {
  const auto lasts = [](const char* text, uint32_t replicas) {
    manager::ServiceSpec spec = service_with(text);
    spec.replicas = replicas;
    return manager::has_lasting_storage(spec, summarize_container(spec.task));
  };
  for (const char* text : {"mounts { type: 'volume' target: '/a' }", "volumes: '/a'"}) {
    EXPECT_TRUE(lasts(text, 1)) << text;
    EXPECT_FALSE(lasts(text, 2)) << text;
  }
  EXPECT_TRUE(lasts("mounts { type: 'volume' source: 'data' target: '/a' }", 2));
  EXPECT_TRUE(lasts("mounts { type: 'bind' source: '/srv' target: '/a' }", 2));
  EXPECT_FALSE(lasts("mounts { type: 'bind' source: '/srv' target: '/a' read_only: true }", 1));
  EXPECT_FALSE(lasts("mounts { type: 'tmpfs' target: '/a' }", 1));
}

TEST(TaskSpec, InvalidTemplatesAreRefused) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"{{.Task.Slit}}", "ID, Name, Slot"},
      {"{{.Task.Slot", "closing }}"},
      {"{{Task.Slot}}", "is not defined"},
      {"{{if .Service.Labels.nope}}{{end}}", "is not known"},
      {"{{range 1000000000}}{{end}}", "too many steps"},
      {R"({{printf "%c" 0}})", "null byte"},
      {R"({{truncate (printf "%c" 228) 1}})", "not UTF-8"}};
  for (const auto& [text, words] : cases) {
    EXPECT_THAT(error_of(service_with("env: 'A=" + text + "'")), HasSubstr(words)) << text;
  }
  EXPECT_EQ(error_of(service_with("env: 'A={{slice .Node.Hostname 0 8}}'")), "");
}

TEST(TaskSpec, TheHostNetworkExcludesIngressPortsAndOtherNetworks) {
  manager::ServiceSpec spec = service_with("network_mode: 'host'");
  spec.ports = {{80, 80}};
  EXPECT_THAT(error_of(spec), HasSubstr("cannot publish an ingress port with --network host"));
  spec.ports[0].mode = manager::PublishMode::kHost;
  EXPECT_EQ(error_of(spec), "");
  spec.task.networks.emplace_back();
  EXPECT_THAT(error_of(spec), HasSubstr("excludes other networks"));
}

}  // namespace
}  // namespace shoal
