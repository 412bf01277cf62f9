#include "api/view/system_view.h"

#include <array>
#include <cstdio>
#include <set>

#include "api/view/container_settings.h"
#include "api/view/container_view.h"
#include "api/view/status_view.h"
#include "base/types/time.h"

namespace shoal::cli {
namespace {

std::string member_text(const Value& object, const char* key) { return object.find(key)->text(); }

std::string gibibytes(uint64_t bytes) {
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "%.4gGiB", static_cast<double>(bytes) / (1U << 30));
  return text.data();
}

// Returns the address of "HOST:PORT" or "[HOST]:PORT".
std::string without_port(const std::string& address) {
  const std::string host = address.substr(0, address.rfind(':'));
  return host.starts_with('[') ? host.substr(1, host.size() - 2) : host;
}

Value swarm_document(const resources::SystemDescription& system) {
  const control::StatusResponse& status = system.status();
  Value managers;  // Docker shows null, not an empty list
  for (const auto& manager : status.managers()) {
    if (managers.as_array() == nullptr) managers = Value::array();
    managers.push(Value::object({{"NodeID", manager.node_id()}, {"Addr", manager.address()}}));
  }
  Value swarm =
      Value::object({{"NodeID", status.node().id()},
                     {"NodeAddr", without_port(status.node().addresses().gossip())},
                     {"LocalNodeState", member_text(status_document(status), "Membership")},
                     {"ControlAvailable", status.has_raft()},
                     {"RemoteManagers", std::move(managers)},
                     {"Nodes", system.nodes()},
                     {"Managers", system.managers()}});
  if (!status.cluster_id().empty()) {
    swarm.set("Cluster", Value::object({{"ID", status.cluster_id()}}));
  }
  return swarm;
}

// Docker writes a set as an object whose members are empty objects.
Value set_value(const google::protobuf::RepeatedPtrField<std::string>& items) {
  Value out = Value::object({});
  for (const std::string& item : items) out.set(item, Value::object({}));
  return out;
}

Value image_config(const resources::ImageDescription& image) {
  Value config = Value::object({{"User", image.user()},
                                {"ExposedPorts", set_value(image.exposed_ports())},
                                {"Env", list_value(image.env())},
                                {"Cmd", list_value(image.command())},
                                {"Volumes", set_value(image.volumes())},
                                {"WorkingDir", image.working_dir()},
                                {"Entrypoint", list_value(image.entrypoint())},
                                {"Labels", map_value(image.labels())},
                                {"StopSignal", image.stop_signal()}});
  if (image.has_health()) config.set("Healthcheck", health_value(image.health()));
  return config;
}

}  // namespace

Value info_document(const resources::SystemDescription& system) {
  Value warnings = list_value(system.status().warnings());
  for (const std::string& warning : system.warnings()) warnings.push(warning);
  return Value::object({{"Containers", system.containers()},
                        {"ContainersRunning", system.containers_running()},
                        {"ContainersPaused", system.containers_paused()},
                        {"ContainersStopped", system.containers() - system.containers_running() -
                                                  system.containers_paused()},
                        {"Images", system.images()},
                        {"Driver", "overlayfs"},
                        {"LoggingDriver", "local"},
                        {"CgroupVersion", std::to_string(system.cgroup_version())},
                        {"KernelVersion", system.kernel_version()},
                        {"OperatingSystem", system.operating_system()},
                        {"OSType", "linux"},
                        {"Architecture", system.architecture()},
                        {"NCPU", system.cpus()},
                        {"MemTotal", system.memory_bytes()},
                        {"Name", system.hostname()},
                        {"ServerVersion", system.status().version()},
                        {"DefaultRuntime", "runc"},
                        {"Swarm", swarm_document(system)},
                        {"LiveRestoreEnabled", true},
                        {"Warnings", std::move(warnings)}});
}

std::string info_text(const resources::SystemDescription& system) {
  const Value info = info_document(system);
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
    if (system.nodes() > 0) {
      line(" Managers", swarm, "Managers");
      line(" Nodes", swarm, "Nodes");
    }
    line(" Node Address", swarm, "NodeAddr");
    out += "  Manager Addresses:\n";
    for (const auto& manager : system.status().managers()) out += "   " + manager.address() + "\n";
  }
  line("Default Runtime", info, "DefaultRuntime");
  line("Kernel Version", info, "KernelVersion");
  line("Operating System", info, "OperatingSystem");
  line("OSType", info, "OSType");
  line("Architecture", info, "Architecture");
  line("CPUs", info, "NCPU");
  out += " Total Memory: " + gibibytes(system.memory_bytes()) + "\n";
  line("Name", info, "Name");
  line("Live Restore Enabled", info, "LiveRestoreEnabled");
  for (const Value& warning : *info.find("Warnings")->as_array()) {
    out += "WARNING: " + warning.text() + "\n";
  }
  return out;
}

Value image_document(const resources::ImageDescription& image) {
  Value tags = Value::array();
  Value digests = Value::array();
  std::set<std::string> seen;
  for (const containers::Image& name : image.names()) {
    if (name.name() == name.id()) continue;
    const Value row = image_row(name, {}, true);
    if (member_text(row, "Tag") != "<none>") tags.push(name.name());
    const std::string digest = member_text(row, "Repository") + "@" + name.digest();
    if (seen.insert(digest).second) digests.push(digest);
  }
  const std::string& platform = image.image().platform();
  const size_t variant = platform.find('/', platform.find('/') + 1);
  return Value::object(
      {{"Id", image.image().id()},
       {"RepoTags", std::move(tags)},
       {"RepoDigests", std::move(digests)},
       {"Created", to_rfc3339({image.image().created_at()})},
       {"Config", image_config(image)},
       {"Architecture", image.architecture()},
       {"Variant", variant == std::string::npos ? "" : platform.substr(variant + 1)},
       {"Os", image.os()},
       {"Size", image.image().bytes()},
       {"RootFS", Value::object({{"Type", "layers"}, {"Layers", list_value(image.layers())}})}});
}

std::string node_text(const common::Node& node) {
  constexpr size_t kLabelWidth = 24;
  constexpr int64_t kNanoCpus = 1'000'000'000;
  const Value row = node_row(node, true);
  const common::NodeDescription& host = node.description();
  std::string out;
  const auto line = [&out](const std::string& label, const std::string& value) {
    out.append(label).append(":").append(kLabelWidth - label.size(), ' ').append(value + "\n");
  };
  line("ID", node.id());
  const Value labels = map_value(node.spec().labels());
  if (!labels.as_object()->empty()) out += "Labels:\n";
  for (const auto& [key, value] : *labels.as_object()) {
    out.append(" - ").append(key).append(value.text().empty() ? "" : "=" + value.text()) += "\n";
  }
  line("Hostname", host.hostname());
  line("Joined at", to_rfc3339({node.created_at()}));
  out += "Status:\n";
  line(" State", member_text(row, "Status"));
  if (!node.status().message().empty()) line(" Message", node.status().message());
  line(" Availability", member_text(row, "Availability"));
  line(" Address", member_text(row, "Address"));
  if (!member_text(row, "ManagerStatus").empty()) {
    out += "Manager Status:\n";
    line(" Address", node.addresses().control());
    line(" Raft Status", node.manager().reachable() ? "Reachable" : "Unreachable");
    line(" Leader", node.manager().leader() ? "Yes" : "No");
  }
  out += "Platform:\n";
  line(" Operating System", host.os());
  line(" Architecture", host.architecture());
  out += "Resources:\n";
  line(" CPUs", std::to_string(host.nano_cpus() / kNanoCpus));
  line(" Memory", gibibytes(static_cast<uint64_t>(host.memory())));
  line("Engine Version", host.version());
  return out;
}

}  // namespace shoal::cli
