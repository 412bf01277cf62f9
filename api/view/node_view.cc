#include "api/view/node_view.h"

#include <algorithm>

#include "api/view/swarm_view.h"
#include "api/view/values.h"
#include "base/codec/unicode.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "base/types/time.h"
#include "model/settings/generic_resource_codec.h"

namespace shoal::cli {
namespace {

const char* availability_text(common::Availability availability) {
  switch (availability) {
    case common::AVAILABILITY_PAUSE:
      return "pause";
    case common::AVAILABILITY_DRAIN:
      return "drain";
    default:
      return "active";
  }
}

const char* state_text(common::NodeState state) {
  switch (state) {
    case common::NODE_STATE_READY:
      return "ready";
    case common::NODE_STATE_DOWN:
      return "down";
    default:
      return "unknown";
  }
}

std::string manager_text(const common::Node& node) {
  if (!node.has_manager() || node.manager().raft_id() == 0) return "";
  if (node.manager().leader()) return "Leader";
  return node.manager().reachable() ? "Reachable" : "Unreachable";
}

std::string with_capital(std::string text) {
  if (!text.empty()) text[0] = to_uppercase(text[0]);
  return text;
}

std::string labels_text(const std::string& title, const Value& labels) {
  std::string out = labels.as_object()->empty() ? "" : title + ":\n";
  for (const auto& [key, value] : *labels.as_object()) {
    out.append(" - ").append(escape_line(value.text().empty() ? key : key + "=" + value.text())) +=
        "\n";
  }
  return out;
}

// Returns a text such as "behind NAT, 1 direct, 2 relayed, 12.5 ms".
std::string paths_text(const common::Node& node) {
  std::string out = site_text(node.addresses());
  const auto add = [&out](const std::string& part) { out += (out.empty() ? "" : ", ") + part; };
  const common::TunnelSummary& tunnel = node.tunnel();
  if (tunnel.direct() != 0) add(std::to_string(tunnel.direct()) + " direct");
  if (tunnel.relayed() != 0) add(std::to_string(tunnel.relayed()) + " relayed");
  if (tunnel.over_tcp() != 0) add(std::to_string(tunnel.over_tcp()) + " over TCP");
  if (tunnel.round_trip_us() != 0) {
    const uint64_t tenths = std::max<uint64_t>(1, (uint64_t{tunnel.round_trip_us()} + 50) / 100);
    add(std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + " ms");
  }
  return out;
}

Value built_in_plugins() {
  const Value drivers = driver_names();
  Value plugins = Value::array();
  for (const char* type : {"Log", "Network", "Volume"}) {
    for (const Value& name : *drivers.find(type)->as_array()) {
      plugins.push(Value::object({{"Type", type}, {"Name", name}}));
    }
  }
  return plugins;
}

// `docker swarm ca --rotate` waits until every node has the TLSInfo of the swarm.
Value node_tls_info(const common::Node& node, const control::InspectClusterResponse& cluster) {
  const bool pending = std::ranges::any_of(
      cluster.ca().pending(), [&node](const auto& each) { return each.id() == node.id(); });
  const bool rotating = !cluster.ca().next_root_certificate().empty();
  if (rotating) {
    if (pending) return tls_info_document(cluster);
    return Value::object(
        {{"TrustRoot", cluster.ca().root_certificate() + cluster.ca().next_root_certificate()}});
  }
  return pending ? Value::object({}) : tls_info_document(cluster);
}

}  // namespace

const char* role_text(common::Role role) {
  return role == common::ROLE_MANAGER ? "manager" : "worker";
}

Value warnings_value(const google::protobuf::RepeatedPtrField<common::HealthWarning>& warnings) {
  Value list = Value::array();
  for (const common::HealthWarning& warning : warnings) {
    list.push(Value::object(
        {{"Code", warning.code()}, {"Cause", warning.cause()}, {"Remedy", warning.remedy()}}));
  }
  return list;
}

Value driver_names() {
  return Value::object(
      {{"Volume", Value::array({"local"})},
       {"Network", Value::array({"bridge", "host", "ipvlan", "macvlan", "null", "overlay"})},
       {"Authorization", Value()},
       {"Log", Value::array({"fluentd", "gelf", "journald", "json-file", "local", "syslog"})}});
}

std::string gibibytes(uint64_t bytes) {
  return format("{:.4g}GiB", static_cast<double>(bytes) / (1U << 30));
}

Value docker_node_document(const common::Node& node,
                           const control::InspectClusterResponse& cluster) {
  const common::NodeDescription& description = node.description();
  Value out = swarm_object(node.id(), node.version(), node.created_at(), node.created_at());
  Value spec = Value::object({{"Labels", map_value(node.spec().labels())},
                              {"Role", role_text(node.spec().role())},
                              {"Availability", availability_text(node.spec().availability())}});
  if (!node.spec().name().empty()) spec.set("Name", node.spec().name());
  out.set("Spec", std::move(spec));
  Value resources =
      Value::object({{"NanoCPUs", description.nano_cpus()}, {"MemoryBytes", description.memory()}});
  if (!description.generic_resources().empty()) {
    resources.set("GenericResources",
                  settings::generic_resources_value(description.generic_resources()));
  }
  Value engine = Value::object({{"EngineVersion", description.version()}});
  if (!description.engine_labels().empty())
    engine.set("Labels", map_value(description.engine_labels()));
  engine.set("Plugins", built_in_plugins());
  out.set("Description",
          Value::object({{"Hostname", description.hostname()},
                         {"Platform", Value::object({{"Architecture", description.architecture()},
                                                     {"OS", description.os()}})},
                         {"Resources", std::move(resources)},
                         {"Engine", std::move(engine)},
                         {"TLSInfo", node_tls_info(node, cluster)}}));
  Value status = Value::object({{"State", state_text(node.status().state())}});
  if (!node.status().message().empty()) status.set("Message", node.status().message());
  // Gossip uses the advertised address, which workers have too.
  const std::string address = address_without_port(node.addresses().gossip());
  status.set("Addr", address.empty() ? node.addresses().data_path() : address);
  out.set("Status", std::move(status));
  if (node.manager().raft_id() != 0) {
    out.set(
        "ManagerStatus",
        Value::object({{"Leader", node.manager().leader()},
                       {"Reachability", node.manager().reachable() ? "reachable" : "unreachable"},
                       {"Addr", node.addresses().control()}}));
  }
  return out;
}

Value tunnel_value(const common::Node& node) {
  if (!node.has_tunnel()) return {};
  const common::TunnelSummary& tunnel = node.tunnel();
  return Value::object({{"DirectPaths", tunnel.direct()},
                        {"RelayedPaths", tunnel.relayed()},
                        {"TCPPaths", tunnel.over_tcp()},
                        {"Relays", list_value(tunnel.relay_ids())},
                        {"RoundTripMicroseconds", tunnel.round_trip_us()},
                        {"MaxRoundTripMicroseconds", tunnel.max_round_trip_us()}});
}

std::string site_text(const common::NodeAddresses& addresses) {
  if (addresses.nat_address().empty()) return "";
  return addresses.nat_address() == addresses.data_path() ? "remote" : "behind NAT";
}

bool has_indirect_paths(const common::Node& node) {
  return !node.addresses().nat_address().empty() || node.tunnel().relayed() != 0;
}

Value node_row(const common::Node& node, bool full) {
  return Value::object(
      {{"ID", shown_id(node.id(), full)},
       {"Hostname", node.description().hostname()},
       {"Status", with_capital(state_text(node.status().state()))},
       {"Availability", with_capital(availability_text(node.spec().availability()))},
       {"ManagerStatus", manager_text(node)},
       {"Role", role_text(node.spec().role())},
       {"Address", node.addresses().data_path()},
       {"EngineVersion", node.description().version()},
       {"Paths", paths_text(node)},
       {"Health", warnings_value(node.health())}});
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
  out += labels_text("Labels", map_value(node.spec().labels()));
  line("Hostname", host.hostname());
  line("Joined at", to_rfc3339({node.created_at()}));
  out += "Status:\n";
  line(" State", row.find("Status")->text());
  if (!node.status().message().empty()) line(" Message", node.status().message());
  line(" Availability", row.find("Availability")->text());
  line(" Address", row.find("Address")->text());
  if (!node.addresses().nat_address().empty()) line(" NAT Address", node.addresses().nat_address());
  if (has_indirect_paths(node)) line(" Paths", paths_text(node));
  if (!row.find("ManagerStatus")->text().empty()) {
    out += "Manager Status:\n";
    line(" Address", node.addresses().control());
    for (const std::string& each : node.addresses().alternates()) line(" Also At", each);
    line(" Raft Status", node.manager().reachable() ? "Reachable" : "Unreachable");
    line(" Leader", node.manager().leader() ? "Yes" : "No");
  }
  out += "Platform:\n";
  line(" Operating System", host.os());
  line(" Architecture", host.architecture());
  out += "Resources:\n";
  line(" CPUs", std::to_string(host.nano_cpus() / kNanoCpus));
  line(" Memory", gibibytes(static_cast<uint64_t>(host.memory())));
  if (!host.generic_resources().empty()) out += " Generic Resources:\n";
  for (const common::GenericResource& unit : host.generic_resources()) {
    const std::string value = unit.name().empty() ? std::to_string(unit.count()) : unit.name();
    out.append("  - ").append(escape_line(unit.kind() + "=" + value)) += "\n";
  }
  line("Engine Version", host.version());
  if (!host.runtimes().empty()) line("Runtimes", join(host.runtimes(), ", "));
  out += labels_text("Engine Labels", map_value(host.engine_labels()));
  return out;
}

}  // namespace shoal::cli
