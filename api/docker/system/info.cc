#include "api/docker/system/info.h"

#include <sys/utsname.h>

#include <algorithm>

#include "api/docker/exchange.h"
#include "api/view/system_view.h"
#include "base/runtime/log.h"
#include "base/types/ip.h"
#include "base/version/version.h"

namespace shoal::api::docker {
namespace {

// Returns `base` with the members of `changes`, which replace those of the same name.
Value with_members(const Value& base, const Value::Object& changes) {
  Value::Object members = *base.as_object();
  for (const auto& change : changes) {
    std::erase_if(members, [&](const auto& member) { return member.first == change.first; });
    if (!change.second.is_null()) members.push_back(change);
  }
  return members;
}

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

Value swarm_info(const Value& shown, const resources::SystemDescription& system,
                 const Value& cluster) {
  const bool counted = system.nodes() > 0;
  return with_members(shown, {{"Error", ""},
                              {"Nodes", counted ? Value(system.nodes()) : Value()},
                              {"Managers", counted ? Value(system.managers()) : Value()},
                              {"Cluster", cluster}});
}

Value driver_names() {
  return Value::object(
      {{"Volume", Value::array({"local"})},
       {"Network", Value::array({"bridge", "host", "ipvlan", "macvlan", "null", "overlay"})},
       {"Authorization", Value()},
       {"Log", Value::array({"json-file", "local"})}});
}

}  // namespace

Value engine_info_document(const resources::SystemDescription& system, const Value& cluster,
                           int api_version) {
  const Value shown = cli::info_document(system);
  const Value unknown_commit = Value::object({{"ID", "N/A"}, {"Expected", "N/A"}});
  const WallTime now = WallTime{} + std::chrono::system_clock::now().time_since_epoch();
  const Value snapshotter = Value::array({"driver-type", "io.containerd.snapshotter.v1"});
  return with_members(shown,
                      {{"ID", system.engine_id()},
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
                       {"Debug", log::enabled(log::Level::kDebug)},
                       // Docker fills in these three for its own debugging.
                       {"NFd", 0},
                       {"NGoroutines", 0},
                       {"NEventsListener", 0},
                       {"SystemTime", to_rfc3339(now)},
                       {"LoggingDriver", "json-file"},
                       {"CgroupDriver", "cgroupfs"},
                       {"OSVersion", system.os_version()},
                       {"IndexServerAddress", "https://index.docker.io/v1/"},
                       {"RegistryConfig", registry_config(system)},
                       {"GenericResources", Value::array()},
                       {"DockerRootDir", system.containers_directory()},
                       {"HttpProxy", ""},
                       {"HttpsProxy", ""},
                       {"NoProxy", ""},
                       {"Labels", Value::array()},
                       {"ExperimentalBuild", false},
                       {"ServerVersion", kEngineVersion},
                       {"Runtimes", Value::object({{"runc", Value::object({{"path", "runc"}})}})},
                       {"Swarm", swarm_info(*shown.find("Swarm"), system, cluster)},
                       {"Isolation", ""},
                       {"InitBinary", "docker-init"},
                       {"ContainerdCommit", unknown_commit},
                       {"RuncCommit", unknown_commit},
                       {"InitCommit", unknown_commit},
                       {"SecurityOptions", security_options(system, api_version)},
                       {"CDISpecDirs", Value::array()}});
}

Value engine_version_document() {
  utsname kernel{};
  uname(&kernel);
  const std::string machine = kernel.machine;
  const Value::Object shared = {{"ApiVersion", "1." + std::to_string(kNewestApiVersion)},
                                {"MinAPIVersion", "1." + std::to_string(kOldestApiVersion)},
                                {"GitCommit", commit()},
                                {"GoVersion", ""},
                                {"Os", "linux"},
                                {"Arch", machine == "x86_64"    ? "amd64"
                                         : machine == "aarch64" ? "arm64"
                                                                : machine},
                                {"KernelVersion", std::string(kernel.release)},
                                {"BuildTime", ""}};
  const Value engine =
      Value::object({{"Name", "Engine"},
                     {"Version", kEngineVersion},
                     {"Details", with_members(shared, {{"Experimental", "false"}})}});
  const Value shoal = Value::object({{"Name", "Shoal"},
                                     {"Version", version()},
                                     {"Details", Value::object({{"GitCommit", commit()}})}});
  return with_members(shared, {{"Platform", Value::object({{"Name", "Shoal " + version()}})},
                               {"Components", Value::array({engine, shoal})},
                               {"Version", kEngineVersion}});
}

}  // namespace shoal::api::docker
