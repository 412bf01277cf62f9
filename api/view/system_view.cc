#include "api/view/system_view.h"

#include <sys/utsname.h>

#include <map>

#include "api/view/api_version.h"
#include "api/view/node_view.h"
#include "api/view/swarm_view.h"
#include "api/view/values.h"
#include "base/types/ip.h"
#include "base/types/time.h"
#include "base/version/version.h"
#include "model/container/storage_driver.h"
#include "model/placement/runtime.h"
#include "model/settings/generic_resource_codec.h"

namespace shoal::cli {
namespace {

std::string member_text(const Value& object, const char* key) { return object.find(key)->text(); }

Value registry_index(const std::string& name, Value mirrors, bool official) {
  return Value::object({{"Name", name},
                        {"Mirrors", std::move(mirrors)},
                        {"Secure", official},
                        {"Official", official}});
}

Value registry_config(const resources::SystemDescription& system) {
  Value mirrors = Value::array();
  for (const std::string& url : system.registry_mirrors()) {
    mirrors.push(url.ends_with('/') ? url : url + "/");
  }
  Value subnets = Value::array({"127.0.0.0/8", "::1/128"});
  Value indexes = Value::object({{"docker.io", registry_index("docker.io", mirrors, true)}});
  for (const std::string& registry : system.insecure_registries()) {
    if (Prefix::parse(registry)) {
      subnets.push(registry);
    } else if (indexes.find(registry) == nullptr) {
      indexes.set(registry, registry_index(registry, Value::array(), false));
    }
  }
  return Value::object({{"AllowNondistributableArtifactsCIDRs", Value::array()},
                        {"AllowNondistributableArtifactsHostnames", Value::array()},
                        {"InsecureRegistryCIDRs", std::move(subnets)},
                        {"IndexConfigs", std::move(indexes)},
                        {"Mirrors", std::move(mirrors)}});
}

Value security_options(const resources::SystemDescription& system, int api_version) {
  const bool only_names = api_version < 25;
  Value options = Value::array();
  if (system.apparmor()) options.push(only_names ? "apparmor" : "name=apparmor");
  options.push(only_names ? "seccomp" : "name=seccomp,profile=builtin");
  if (system.cgroup_version() == 2) options.push(only_names ? "cgroupns" : "name=cgroupns");
  return options;
}

// Docker shows neither the type nor the options of a runtime.
Value runtimes_info(const resources::SystemDescription& system) {
  const Value stock = Value::object({{"path", manager::kStockRuntime}});
  std::map<std::string, Value> sorted{{manager::kRuncShim, stock}, {manager::kStockRuntime, stock}};
  for (const auto& runtime : system.runtimes()) {
    Value& shown = sorted[runtime.name()] = Value::object({});
    if (!runtime.path().empty()) shown.set("path", runtime.path());
    if (!runtime.arguments().empty()) shown.set("runtimeArgs", list_value(runtime.arguments()));
  }
  return Value::Object(sorted.begin(), sorted.end());
}

Value swarm_info(const resources::SystemDescription& system, const Value& cluster) {
  const control::StatusResponse& status = system.status();
  Value managers;  // Docker shows null, not an empty list
  for (const auto& manager : status.managers()) {
    managers.push(Value::object({{"NodeID", manager.node_id()}, {"Addr", manager.address()}}));
  }
  Value swarm =
      Value::object({{"NodeID", status.node().id()},
                     {"NodeAddr", address_without_port(status.node().addresses().gossip())},
                     {"LocalNodeState", membership_text(status)},
                     {"ControlAvailable", status.has_raft()},
                     {"Error", ""},
                     {"RemoteManagers", std::move(managers)}});
  if (system.nodes() > 0) {
    swarm.set("Nodes", system.nodes());
    swarm.set("Managers", system.managers());
  }
  if (!cluster.is_null()) swarm.set("Cluster", cluster);
  return swarm;
}

}  // namespace

std::string go_architecture_name(const std::string& machine) {
  if (machine == "x86_64") return "amd64";
  if (machine == "aarch64") return "arm64";
  return machine.starts_with("armv") ? "arm" : machine;
}

Value engine_info_document(const resources::SystemDescription& system, const Value& cluster,
                           int api_version, bool debug) {
  Value warnings = list_value(system.status().warnings());
  for (const std::string& warning : system.warnings()) warnings.push(warning);
  const common::NodeDescription& engine = system.status().engine();
  const Value generic_resources = settings::generic_resources_value(engine.generic_resources());
  Value labels = Value::array();
  for (const auto& [key, value] :
       manager::Labels(engine.engine_labels().begin(), engine.engine_labels().end())) {
    labels.push(std::string(key).append("=").append(value));
  }
  const Value unknown_commit = Value::object({{"ID", "N/A"}, {"Expected", "N/A"}});
  const WallTime now = WallTime{} + std::chrono::system_clock::now().time_since_epoch();
  const std::string log_driver = system.log_driver().empty() ? "json-file" : system.log_driver();
  const std::string runtime =
      system.default_runtime().empty() ? manager::kStockRuntime : system.default_runtime();
  const Value snapshotter = Value::array({"driver-type", "io.containerd.snapshotter.v1"});
  Value info =
      Value::object({{"ID", system.engine_id()},
                     {"Containers", system.containers()},
                     {"ContainersRunning", system.containers_running()},
                     {"ContainersPaused", system.containers_paused()},
                     {"ContainersStopped", system.containers() - system.containers_running() -
                                               system.containers_paused()},
                     {"Images", system.images()},
                     {"Driver", kInfoStorageDriver},
                     {"DriverStatus", Value(Value::Array(1, snapshotter))},
                     {"Plugins", driver_names()},
                     {"MemoryLimit", true},
                     {"SwapLimit", system.swap_limit()},
                     {"CpuCfsPeriod", true},
                     {"CpuCfsQuota", true},
                     {"CPUShares", true},
                     {"CPUSet", true},
                     {"PidsLimit", true},
                     {"OomKillDisable", false},
                     {"IPv4Forwarding", system.ipv4_forwarding()},
                     {"BridgeNfIptables", system.bridge_netfilter_v4()},
                     {"BridgeNfIp6tables", system.bridge_netfilter_v6()},
                     {"Debug", debug},
                     // Docker fills in these three for its own debugging.
                     {"NFd", 0},
                     {"NGoroutines", 0},
                     {"NEventsListener", 0},
                     {"SystemTime", to_rfc3339(now)},
                     {"LoggingDriver", log_driver},
                     {"CgroupDriver", "cgroupfs"},
                     {"CgroupVersion", std::to_string(system.cgroup_version())},
                     {"KernelVersion", system.kernel_version()},
                     {"OperatingSystem", system.operating_system()},
                     {"OSVersion", system.os_version()},
                     {"OSType", "linux"},
                     {"Architecture", system.architecture()},
                     {"NCPU", system.cpus()},
                     {"MemTotal", system.memory_bytes()},
                     {"IndexServerAddress", "https://index.docker.io/v1/"},
                     {"RegistryConfig", registry_config(system)},
                     {"GenericResources", generic_resources},
                     {"DockerRootDir", system.containers_directory()},
                     {"HttpProxy", system.http_proxy()},
                     {"HttpsProxy", system.https_proxy()},
                     {"NoProxy", system.no_proxy()},
                     {"Name", system.hostname()},
                     {"Labels", std::move(labels)},
                     {"ExperimentalBuild", false},
                     {"ServerVersion", api::docker::kEngineVersion},
                     {"Runtimes", runtimes_info(system)},
                     {"DefaultRuntime", runtime},
                     {"Swarm", swarm_info(system, cluster)},
                     {"LiveRestoreEnabled", true},
                     {"Isolation", ""},
                     {"InitBinary", "docker-init"},
                     {"ContainerdCommit", unknown_commit},
                     {"RuncCommit", unknown_commit},
                     {"InitCommit", unknown_commit},
                     {"SecurityOptions", security_options(system, api_version)},
                     {"CDISpecDirs", Value::array()},
                     {"Warnings", std::move(warnings)}});
  if (api_version >= 46) {
    const Value namespaces =
        Value::object({{"Containers", system.containerd_namespace()}, {"Plugins", ""}});
    info.set("Containerd",
             Value::object({{"Address", system.containerd_socket()}, {"Namespaces", namespaces}}));
  }
  if (api_version < 49) return info;
  return reshaped(std::move(info),
                  {{"FirewallBackend", Value::object({{"Driver", "nftables"}})},
                   {"RegistryConfig.AllowNondistributableArtifactsCIDRs", std::nullopt},
                   {"RegistryConfig.AllowNondistributableArtifactsHostnames", std::nullopt},
                   {"ContainerdCommit.Expected", std::nullopt},
                   {"RuncCommit.Expected", std::nullopt},
                   {"InitCommit.Expected", std::nullopt}});
}

Value engine_version_document() {
  utsname kernel{};
  uname(&kernel);
  const Value::Object shared = {
      {"ApiVersion", "1." + std::to_string(api::docker::kNewestApiVersion)},
      {"MinAPIVersion", "1." + std::to_string(api::docker::kOldestApiVersion)},
      {"GitCommit", commit()},
      {"GoVersion", ""},
      {"Os", "linux"},
      {"Arch", go_architecture_name(kernel.machine)},
      {"KernelVersion", std::string(kernel.release)},
      {"BuildTime", ""}};
  const Value engine = Value::object({{"Name", "Engine"},
                                      {"Version", api::docker::kEngineVersion},
                                      {"Details", reshaped(shared, {{"Experimental", "false"}})}});
  const Value shoal = Value::object({{"Name", "Shoal"},
                                     {"Version", version()},
                                     {"Details", Value::object({{"GitCommit", commit()}})}});
  return reshaped(shared, {{"Platform", Value::object({{"Name", "Shoal " + version()}})},
                           {"Components", Value::array({engine, shoal})},
                           {"Version", api::docker::kEngineVersion}});
}

std::string info_text(const Value& info) {
  const Value& swarm = *info.find("Swarm");
  std::string out = "Server:\n";
  const auto line = [&out](const char* label, const Value& object, const char* key) {
    out.append(" ").append(label).append(": ").append(member_text(object, key)).append("\n");
  };
  line("Containers", info, "Containers");
  line(" Running", info, "ContainersRunning");
  line(" Paused", info, "ContainersPaused");
  line(" Stopped", info, "ContainersStopped");
  line("Images", info, "Images");
  line("Server Version", info, "ServerVersion");
  line("Storage Driver", info, "Driver");
  line("Logging Driver", info, "LoggingDriver");
  line("Cgroup Version", info, "CgroupVersion");
  line("Swarm", swarm, "LocalNodeState");
  if (const Value* cluster = swarm.find("Cluster")) {
    line(" NodeID", swarm, "NodeID");
    line(" Is Manager", swarm, "ControlAvailable");
    line(" ClusterID", *cluster, "ID");
    if (member_text(swarm, "Nodes") != "0") {
      line(" Managers", swarm, "Managers");
      line(" Nodes", swarm, "Nodes");
    }
    if (const Value* all = cluster->find("Settings")) {
      out += "  Settings:\n";
      for (const auto& [name, value] : *all->as_object()) {
        out += "   " + name + ": " + (value.as_object() != nullptr ? value.json() : value.text()) +
               "\n";
      }
    }
    line(" Node Address", swarm, "NodeAddr");
    out += "  Manager Addresses:\n";
    if (const Value::Array* managers = swarm.find("RemoteManagers")->as_array()) {
      for (const Value& manager : *managers) out += "   " + member_text(manager, "Addr") + "\n";
    }
  }
  out += " Runtimes:";
  for (const auto& runtime : *info.find("Runtimes")->as_object()) out += " " + runtime.first;
  out += "\n";
  line("Default Runtime", info, "DefaultRuntime");
  line("Kernel Version", info, "KernelVersion");
  line("Operating System", info, "OperatingSystem");
  line("OSType", info, "OSType");
  line("Architecture", info, "Architecture");
  line("CPUs", info, "NCPU");
  out += " Total Memory: " + gibibytes(*info.find("MemTotal")->as<uint64_t>()) + "\n";
  line("Name", info, "Name");
  for (const auto& [label, key] : {std::pair("HTTP Proxy", "HttpProxy"),
                                   {"HTTPS Proxy", "HttpsProxy"},
                                   {"No Proxy", "NoProxy"}}) {
    if (!member_text(info, key).empty()) line(label, info, key);
  }
  line("Live Restore Enabled", info, "LiveRestoreEnabled");
  for (const Value& warning : *info.find("Warnings")->as_array()) {
    out += "WARNING: " + warning.text() + "\n";
  }
  return out;
}

}  // namespace shoal::cli
