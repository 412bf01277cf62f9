#include "api/view/status_view.h"

#include <algorithm>

#include "api/view/container_settings.h"
#include "base/codec/text.h"
#include "base/codec/unicode.h"
#include "base/types/time.h"

namespace shoal::cli {
namespace {

constexpr size_t kShortId = 12;

std::string id_text(const std::string& id, bool full) { return full ? id : id.substr(0, kShortId); }

std::string time_text(int64_t nanoseconds) { return to_rfc3339({nanoseconds}); }

std::string join(const Value& array, const char* separator) {
  std::string out;
  for (const Value& item : *array.as_array()) out += (out.empty() ? "" : separator) + item.text();
  return out;
}

// Returns a line for each endpoint whose frames the node has dropped
// (diagnose/observe/dropped_frames.h).
std::string dropped_frames_text(const control::StatusResponse& status) {
  const std::map<std::string, uint64_t> sorted(status.counters().begin(), status.counters().end());
  std::string out;
  for (const auto& [name, count] : sorted) {
    const bool spoofed = name.starts_with("frames_spoofed_by/");
    if (!spoofed && !name.starts_with("frames_over_rate_by/")) continue;
    const size_t network = name.find('/') + 1;
    const size_t slash = name.find('/', network);
    out += "Dropped:    " + escape_line(name.substr(slash + 1)) + " on " +
           escape_line(name.substr(network, slash - network)) + ": " + std::to_string(count) +
           (spoofed ? " spoofed" : " multicast") + (count == 1 ? " frame" : " frames") +
           (spoofed ? " (see shoal.spoof_check)\n" : " (see shoal.multicast_rate)\n");
  }
  return out;
}

Value health_value(const google::protobuf::RepeatedPtrField<common::HealthWarning>& warnings) {
  Value list = Value::array();
  for (const common::HealthWarning& warning : warnings) {
    list.push(Value::object(
        {{"Code", warning.code()}, {"Cause", warning.cause()}, {"Remedy", warning.remedy()}}));
  }
  return list;
}

const char* role_text(common::Role role) {
  return role == common::ROLE_MANAGER ? "manager" : "worker";
}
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
std::string capitalised(std::string text) {
  if (!text.empty()) text[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(text[0])));
  return text;
}

// A template has none of its own, but those that it gives.
const google::protobuf::RepeatedPtrField<common::Subnet>& subnets_of(
    const common::Network& network) {
  return network.spec().config_only() ? network.spec().subnets() : network.subnets();
}

bool has_ipv6(const common::Network& network) {
  const auto& subnets = subnets_of(network);
  return (network.spec().config_only() && network.spec().ipv6()) ||
         std::any_of(subnets.begin(), subnets.end(), [](const auto& subnet) {
           return subnet.subnet().find(':') != std::string::npos;
         });
}

Value ipam_config(const common::Network& network) {
  Value configs = Value::array();
  for (const auto& subnet : subnets_of(network)) {
    Value config = Value::object({{"Subnet", subnet.subnet()}});
    // A network plugin may decline a gateway, which leaves the unspecified address.
    const std::string& gateway = subnet.gateway();
    if (!gateway.empty() && gateway != "0.0.0.0" && gateway != "::") config.set("Gateway", gateway);
    if (!subnet.ip_range().empty()) config.set("IPRange", subnet.ip_range());
    if (!subnet.aux_addresses().empty()) {
      config.set("AuxiliaryAddresses", map_value(subnet.aux_addresses()));
    }
    configs.push(config);
  }
  return configs;
}

std::string membership_text(const control::StatusResponse& status) {
  switch (status.membership()) {
    case control::StatusResponse::ACTIVE:
      return "active";
    case control::StatusResponse::LOCKED:
      return "locked";
    case control::StatusResponse::PENDING:
      return "pending";
    default:
      return "inactive";
  }
}

}  // namespace

const char* scope_of(const common::NetworkSpec& spec) {
  return spec.driver() == "overlay" ? "swarm" : "local";
}

Value network_row(const common::Network& network, bool full) {
  const auto& spec = network.spec();
  Value subnets = Value::array();
  for (const auto& subnet : subnets_of(network)) subnets.push(subnet.subnet());
  return Value::object({{"ID", id_text(network.id(), full)},
                        {"Name", spec.name()},
                        {"Driver", spec.driver()},
                        {"Scope", scope_of(spec)},
                        {"Subnets", join(subnets, ",")},
                        {"VNI", network.vni()},
                        {"Attachable", spec.attachable()},
                        {"Internal", spec.internal()},
                        {"IPv6", has_ipv6(network)},
                        {"CreatedAt", time_text(network.created_at())},
                        {"Labels", map_value(spec.labels())}});
}

Value node_row(const common::Node& node, bool full) {
  return Value::object(
      {{"ID", id_text(node.id(), full)},
       {"Hostname", node.description().hostname()},
       {"Status", capitalised(state_text(node.status().state()))},
       {"Availability", capitalised(availability_text(node.spec().availability()))},
       {"ManagerStatus", manager_text(node)},
       {"Role", role_text(node.spec().role())},
       {"Address", node.addresses().data_path()},
       {"EngineVersion", node.description().version()},
       {"Health", health_value(node.health())}});
}

Value endpoint_row(const common::Endpoint& endpoint, const std::string& network_name,
                   const std::string& hostname, bool full) {
  return Value::object(
      {{"ID", id_text(endpoint.id(), full)},
       {"Name", endpoint.spec().name()},
       {"Network", network_name.empty() ? id_text(endpoint.network_id(), full) : network_name},
       {"Node", hostname.empty() ? id_text(endpoint.node_id(), full) : hostname},
       {"Addresses", join(list_value(endpoint.addresses()), ",")},
       {"MAC", endpoint.mac()},
       {"Aliases", join(list_value(endpoint.spec().aliases()), ",")},
       {"Ports", join(list_value(endpoint.ports()), ", ")}});
}

Value network_document(const control::InspectNetworkResponse& response) {
  const auto& network = response.network();
  const auto& spec = network.spec();
  Value endpoints = Value::object({});
  for (const auto& endpoint : response.endpoints()) {
    Value item = Value::object({{"Name", endpoint.spec().name()},
                                {"EndpointID", endpoint.id()},
                                {"NodeID", endpoint.node_id()},
                                {"MacAddress", endpoint.mac()}});
    for (const char* family : {"IPv4Address", "IPv6Address"}) {
      std::string found;
      for (const auto& address : endpoint.addresses()) {
        const bool v6 = address.find(':') != std::string::npos;
        if (v6 == (family[3] == '6')) found = address;
      }
      item.set(family, found);
    }
    item.set("Aliases", list_value(endpoint.spec().aliases()));
    endpoints.set(endpoint.id(), item);
  }
  Value usage = Value::array();
  for (const auto& subnet : response.usage()) {
    usage.push(Value::object({{"Subnet", subnet.subnet()},
                              {"Size", subnet.size()},
                              {"Used", subnet.used()},
                              {"Quarantined", subnet.quarantined()},
                              {"Free", subnet.free()}}));
  }
  Value document = Value::object(
      {{"Name", spec.name()},
       {"Id", network.id()},
       {"Created", time_text(network.created_at())},
       {"Scope", scope_of(spec)},
       {"Driver", spec.driver()},
       {"EnableIPv4", !spec.no_ipv4()},
       {"EnableIPv6", has_ipv6(network)},
       {"IPAM",
        Value::object(
            {{"Driver", spec.ipam_driver().empty() ? "default" : spec.ipam_driver()},
             {"Options", spec.ipam_options().empty() ? Value() : map_value(spec.ipam_options())},
             {"Config", ipam_config(network)}})},
       {"Internal", spec.internal()},
       {"Attachable", spec.attachable()},
       {"Ingress", spec.ingress()},
       {"ConfigFrom", Value::object({{"Network", spec.config_from()}})},
       {"ConfigOnly", spec.config_only()},
       {"Containers", endpoints},
       {"Options", map_value(spec.options())},
       {"Labels", map_value(spec.labels())},
       {"VNI", network.vni()},
       {"Usage", usage},
       {"Version", Value::object({{"Index", network.version()}})}});
  if (response.notes_size() > 0) document.set("Notes", list_value(response.notes()));
  return document;
}

Value node_document(const common::Node& node) {
  Value document = Value::object(
      {{"ID", node.id()},
       {"Version", Value::object({{"Index", node.version()}})},
       {"CreatedAt", time_text(node.created_at())},
       {"Spec", Value::object({{"Labels", map_value(node.spec().labels())},
                               {"Role", role_text(node.spec().role())},
                               {"Availability", availability_text(node.spec().availability())}})},
       {"Description",
        Value::object(
            {{"Hostname", node.description().hostname()},
             {"Platform", Value::object({{"Architecture", node.description().architecture()},
                                         {"OS", node.description().os()}})},
             {"Engine", Value::object({{"EngineVersion", node.description().version()}})},
             {"Kernel", node.description().kernel()},
             {"Features", list_value(node.description().features())},
             {"TunnelKey", to_hex(as_bytes(node.description().tunnel_key()))}})},
       {"Status", Value::object({{"State", state_text(node.status().state())},
                                 {"Message", node.status().message()},
                                 {"Addr", node.addresses().data_path()}})},
       {"Addresses", Value::object({{"Control", node.addresses().control()},
                                    {"Gossip", node.addresses().gossip()},
                                    {"DataPath", node.addresses().data_path()}})}});
  document.set("Health", health_value(node.health()));
  if (node.has_manager() && node.manager().raft_id() != 0) {
    document.set(
        "ManagerStatus",
        Value::object({{"Leader", node.manager().leader()},
                       {"Reachability", node.manager().reachable() ? "reachable" : "unreachable"},
                       {"Addr", node.addresses().control()}}));
  }
  return document;
}

namespace {

// What its resolver does for it, under the names of Docker's HostConfig and Config.
Value names_document(const common::NameSettings& names) {
  return Value::object({{"Hostname", names.hostname()},
                        {"Links", list_value(names.links())},
                        {"Dns", list_value(names.servers())},
                        {"DnsSearch", list_value(names.search())},
                        {"DnsOptions", list_value(names.options())},
                        {"ExtraHosts", list_value(names.hosts())}});
}

}  // namespace

Value endpoint_document(const common::Endpoint& endpoint, const common::Network& network) {
  return Value::object({{"ID", endpoint.id()},
                        {"Name", endpoint.spec().name()},
                        {"Aliases", list_value(endpoint.spec().aliases())},
                        {"NetworkID", endpoint.network_id()},
                        {"Network", network.spec().name()},
                        {"NodeID", endpoint.node_id()},
                        {"Addresses", list_value(endpoint.addresses())},
                        {"LinkLocalIPs", list_value(endpoint.spec().link_local())},
                        {"MacAddress", endpoint.mac()},
                        {"Ports", list_value(endpoint.ports())},
                        {"Names", names_document(endpoint.spec().names())},
                        {"DriverOpts", map_value(endpoint.spec().driver_options())},
                        {"GwPriority", int64_t{endpoint.spec().gateway_priority()}},
                        {"CreatedAt", time_text(endpoint.created_at())},
                        {"Version", Value::object({{"Index", endpoint.version()}})}});
}

Value status_document(const control::StatusResponse& status) {
  Value document = Value::object({{"Membership", membership_text(status)},
                                  {"Version", status.version()},
                                  {"ClusterID", status.cluster_id()},
                                  {"NodeID", status.node().id()},
                                  {"Role", role_text(status.node().spec().role())}});
  if (status.has_node()) document.set("Node", node_document(status.node()));
  Value managers = Value::array();
  for (const auto& manager : status.managers()) {
    managers.push(Value::object({{"NodeID", manager.node_id()},
                                 {"Address", manager.address()},
                                 {"Leader", manager.leader()},
                                 {"Connected", manager.connected()}}));
  }
  Value members = Value::array();
  for (const auto& member : status.members()) {
    members.push(Value::object({{"NodeID", member.node_id()},
                                {"Hostname", member.hostname()},
                                {"Address", member.gossip_address()},
                                {"State", member.state()}}));
  }
  document.set("Managers", managers);
  document.set("Members", members);
  document.set("EncryptByDefault", status.encrypt_by_default());
  document.set("Networks", status.networks());
  document.set("Endpoints", status.endpoints());
  document.set("Warnings", list_value(status.warnings()));
  document.set("Health", health_value(status.health()));
  if (status.has_raft()) {
    document.set("Raft", Value::object({{"ID", status.raft().raft_id()},
                                        {"Leader", status.raft().leader_id()},
                                        {"Term", status.raft().term()},
                                        {"CommitIndex", status.raft().commit_index()},
                                        {"AppliedIndex", status.raft().applied_index()}}));
  }
  Value counters = Value::object({});
  const std::map<std::string, uint64_t> sorted(status.counters().begin(), status.counters().end());
  for (const auto& [name, count] : sorted) counters.set(name, count);
  document.set("Counters", counters);
  return document;
}

std::string status_text(const control::StatusResponse& status) {
  std::string out = "Cluster:    " + membership_text(status);
  if (!status.cluster_id().empty()) out += " (" + status.cluster_id() + ")";
  out += "\nVersion:    " + status.version() + "\n";
  if (status.membership() == control::StatusResponse::INACTIVE) {
    out +=
        "This host is not part of a cluster: create one with `shoal init`, or join one with `shoal "
        "join`.\n";
  } else {
    out += "Node:       " + status.node().id() + " (" +
           escape_line(status.node().description().hostname()) + ", " +
           role_text(status.node().spec().role()) + ")\n";
    for (const auto& manager : status.managers()) {
      out += "Manager:    " + manager.address() + (manager.leader() ? " leader" : "") +
             (manager.connected() ? " connected" : "") + "\n";
    }
    for (const auto& member : status.members()) {
      out += "Member:     " +
             escape_line(member.hostname().empty() ? member.node_id() : member.hostname()) + " " +
             member.gossip_address() + " " + member.state() + "\n";
    }
    out += "Networks:   " + std::to_string(status.networks()) +
           (status.encrypt_by_default() ? ", encrypted by default" : "") + "\n";
    out += "Endpoints:  " + std::to_string(status.endpoints()) + " on this node\n";
    if (status.has_raft()) {
      out += "Raft:       term " + std::to_string(status.raft().term()) + ", commit index " +
             std::to_string(status.raft().commit_index()) + ", applied index " +
             std::to_string(status.raft().applied_index()) + "\n";
    }
  }
  out += dropped_frames_text(status);
  for (const auto& warning : status.health()) out += "WARNING:    " + health_text(warning) + "\n";
  // A daemon of 0.1.0 sends no codes.
  if (!status.health().empty()) return out;
  for (const auto& warning : status.warnings()) {
    out += "WARNING:    " + escape_line(warning) + "\n";
  }
  return out;
}

std::string health_text(const common::HealthWarning& warning) {
  return escape_line(warning.cause() + ": " + warning.remedy() + " [" + warning.code() + "]");
}

}  // namespace shoal::cli
