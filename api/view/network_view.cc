#include "api/view/network_view.h"

#include <algorithm>

#include "api/view/values.h"
#include "base/types/strings.h"
#include "base/types/time.h"

namespace shoal::cli {
namespace {

// A template has none of its own, but those that it gives. So has the managers' record of a
// swarm-scoped network.
const google::protobuf::RepeatedPtrField<common::Subnet>& subnets_of(
    const common::Network& network) {
  const bool allocated = !network.spec().config_only() &&
                         (!network.spec().swarm_scope() || !network.subnets().empty());
  return allocated ? network.subnets() : network.spec().subnets();
}

bool has_ipv6(const common::Network& network) {
  const auto& subnets = subnets_of(network);
  return ((network.spec().config_only() || network.spec().swarm_scope()) &&
          network.spec().ipv6()) ||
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

Value swarm_ipam_document(const google::protobuf::RepeatedPtrField<common::Subnet>& subnets) {
  Value ipam = Value::object({{"Driver", Value::object({{"Name", "default"}})}});
  Value configs = Value::array();
  for (const common::Subnet& subnet : subnets) {
    Value config = Value::object({{"Subnet", subnet.subnet()}});
    if (!subnet.ip_range().empty()) config.set("Range", subnet.ip_range());
    if (!subnet.gateway().empty()) config.set("Gateway", subnet.gateway());
    configs.push(std::move(config));
  }
  if (!subnets.empty()) ipam.set("Configs", std::move(configs));
  return ipam;
}

// Returns the driver options, with the VNI of an overlay network.
Value network_options(const common::Network& network) {
  std::map<std::string, std::string> options(network.spec().options().begin(),
                                             network.spec().options().end());
  if (network.vni() != 0) {
    options["com.docker.network.driver.overlay.vxlanid_list"] = std::to_string(network.vni());
  }
  return map_value(options);
}

using Endpoints = google::protobuf::RepeatedPtrField<common::Endpoint>;

struct Peer {
  std::string hostname;
  std::string address;
};

std::map<std::string, Peer> peers_by_node(const control::StatusResponse& status) {
  std::map<std::string, Peer> peers;
  for (const auto& member : status.members()) {
    peers[member.node_id()] = {member.hostname(), address_without_port(member.gossip_address())};
  }
  const common::Node& self = status.node();
  peers[self.id()] = {self.description().hostname(),
                      address_without_port(self.addresses().gossip())};
  return peers;
}

std::string endpoint_address(const common::Endpoint& endpoint, bool v6) {
  for (const std::string& address : endpoint.addresses()) {
    if ((address.find(':') != std::string::npos) == v6) return address;
  }
  return "";
}

std::string bare_ipv4_address(const common::Endpoint& endpoint) {
  const std::string address = endpoint_address(endpoint, false);
  return address.substr(0, address.find('/'));
}

Value local_containers(const Endpoints& endpoints, bool overlay, const EndpointContext& context) {
  Value out = Value::object({});
  for (const common::Endpoint& endpoint : endpoints) {
    if (overlay && endpoint.node_id() != context.status.node().id()) continue;
    const auto container = context.container_ids.find(endpoint.id());
    out.set(container == context.container_ids.end() ? "ep-" + endpoint.id() : container->second,
            network_member(endpoint));
  }
  return out;
}

Value network_peers(const Endpoints& endpoints, std::map<std::string, Peer> peers) {
  Value out = Value::array();
  for (const common::Endpoint& endpoint : endpoints) {
    const auto peer = peers.extract(endpoint.node_id());
    if (peer.empty()) continue;
    out.push(Value::object({{"Name", peer.mapped().hostname}, {"IP", peer.mapped().address}}));
  }
  return out;
}

// The endpoints that belong to no service are listed under an empty name, as in Docker.
Value network_services(const Endpoints& endpoints, const std::map<std::string, Peer>& peers) {
  struct Listed {
    std::string name;
    std::string vip;
    Value tasks = Value::array();
  };
  std::map<std::string, Listed> by_id;
  for (const common::Endpoint& endpoint : endpoints) {
    const std::string& name = endpoint.spec().name();
    Listed& service = by_id[endpoint.service_id()];
    if (endpoint.node_id().empty()) {
      service.name = name;
      service.vip = bare_ipv4_address(endpoint);
      continue;
    }
    // A task is named SERVICE.SLOT.ID.
    if (service.name.empty() && !endpoint.service_id().empty()) {
      service.name = name.substr(0, name.rfind('.', name.rfind('.') - 1));
    }
    const auto peer = peers.find(endpoint.node_id());
    const std::string host = peer == peers.end() ? "" : peer->second.address;
    service.tasks.push(Value::object({{"Name", name},
                                      {"EndpointID", endpoint.id()},
                                      {"EndpointIP", bare_ipv4_address(endpoint)},
                                      {"Info", Value::object({{"Host IP", host}})}}));
  }
  Value out = Value::object({});
  for (auto& [id, service] : by_id) {
    out.set(service.name, Value::object({{"VIP", service.vip},
                                         {"Ports", Value::array()},
                                         {"LocalLBIndex", 0},
                                         {"Tasks", std::move(service.tasks)}}));
  }
  return out;
}

// Swarm's record of a predefined network stands for the network of that name on each node.
Value predefined_swarm_network(const common::Network& network) {
  const Value driver = Value::object({{"Name", network.spec().driver()}});
  // The record is never updated, so it keeps the first version.
  Value out = swarm_object(network.id(), 1, network.created_at(), network.updated_at());
  out.set("Spec",
          Value::object({{"Name", network.spec().name()},
                         {"Labels", Value::object({{"com.docker.swarm.predefined", "true"}})},
                         {"DriverConfiguration", driver},
                         {"Scope", "swarm"}}));
  out.set("DriverState", driver);
  out.set("IPAMOptions", Value::object({{"Driver", Value::object({})}}));
  return out;
}

}  // namespace

const char* scope_of(const common::NetworkSpec& spec) {
  return spec.driver() == "overlay" || spec.swarm_scope() ? "swarm" : "local";
}

Value network_row(const common::Network& network, bool full) {
  const auto& spec = network.spec();
  const std::string subnets =
      join(subnets_of(network), ",", [](const auto& each) { return each.subnet(); });
  return Value::object({{"ID", shown_id(network.id(), full)},
                        {"Name", spec.name()},
                        {"Driver", spec.driver()},
                        {"Scope", scope_of(spec)},
                        {"Subnets", subnets},
                        {"VNI", network.vni()},
                        {"Attachable", spec.attachable()},
                        {"Internal", spec.internal()},
                        {"IPv6", has_ipv6(network)},
                        {"CreatedAt", to_rfc3339({network.created_at()})},
                        {"Labels", map_value(spec.labels())}});
}

Value network_member(const common::Endpoint& endpoint) {
  return Value::object({{"Name", endpoint.spec().name()},
                        {"EndpointID", endpoint.id()},
                        {"MacAddress", endpoint.mac()},
                        {"IPv4Address", endpoint_address(endpoint, false)},
                        {"IPv6Address", endpoint_address(endpoint, true)}});
}

Value docker_network_document(const common::Network& network, const Endpoints& endpoints,
                              const EndpointContext& context) {
  const common::NetworkSpec& spec = network.spec();
  const bool overlay = spec.driver() == "overlay";
  Value out = Value::object(
      {{"Name", spec.name()},
       {"Id", network.id()},
       {"Created", to_rfc3339({network.created_at()})},
       {"Scope", scope_of(spec)},
       {"Driver", spec.driver()},
       {"EnableIPv4", !spec.no_ipv4()},
       {"EnableIPv6", has_ipv6(network)},
       {"IPAM",
        Value::object({{"Driver", spec.ipam_driver().empty() ? "default" : spec.ipam_driver()},
                       {"Options", map_or_null(spec.ipam_options())},
                       {"Config", ipam_config(network)}})},
       {"Internal", spec.internal()},
       {"Attachable", spec.attachable()},
       {"Ingress", spec.ingress()},
       {"ConfigFrom", Value::object({{"Network", spec.config_from()}})},
       {"ConfigOnly", spec.config_only()}});
  out.set("Containers", local_containers(endpoints, overlay, context));
  out.set("Options", network_options(network));
  out.set("Labels", map_value(spec.labels()));
  if (!overlay || endpoints.empty()) return out;
  const std::map<std::string, Peer> peers = peers_by_node(context.status);
  out.set("Peers", network_peers(endpoints, peers));
  if (context.verbose) out.set("Services", network_services(endpoints, peers));
  return out;
}

common::Network network_as_sent(common::Network network) {
  common::NetworkSpec& spec = *network.mutable_spec();
  for (const auto& [key, value] : spec.sent_options()) (*spec.mutable_options())[key] = value;
  // Docker shows the allocated gateways of overlays, and of the networks that it creates itself.
  if (spec.driver() == "overlay" || spec.name() == "bridge" || spec.name() == "shoal_gwbridge") {
    return network;
  }
  for (common::Subnet& subnet : *network.mutable_subnets()) {
    for (const common::Subnet& sent : spec.subnets()) {
      if (sent.subnet() == subnet.subnet() && sent.gateway().empty()) subnet.clear_gateway();
    }
  }
  return network;
}

Value swarm_network_document(const common::Network& network) {
  const common::NetworkSpec& spec = network.spec();
  if (spec.driver() != "overlay" && !spec.swarm_scope()) return predefined_swarm_network(network);
  Value driver = Value::object({{"Name", spec.driver()}});
  if (!spec.options().empty()) driver.set("Options", map_value(spec.options()));
  const std::string& name = network.removed_name().empty() ? spec.name() : network.removed_name();
  Value asked = Value::object({{"Name", name},
                               {"Labels", map_value(spec.labels())},
                               {"DriverConfiguration", std::move(driver)}});
  if (spec.ipv6()) asked.set("IPv6Enabled", true);
  if (spec.internal()) asked.set("Internal", true);
  if (spec.attachable()) asked.set("Attachable", true);
  if (spec.ingress()) asked.set("Ingress", true);
  asked.set("IPAMOptions", swarm_ipam_document(spec.subnets()));
  if (!spec.config_from().empty()) {
    asked.set("ConfigFrom", Value::object({{"Network", spec.config_from()}}));
  }
  asked.set("Scope", "swarm");

  Value out =
      swarm_object(network.id(), network.version(), network.created_at(), network.updated_at());
  out.set("Spec", std::move(asked));
  out.set("DriverState",
          Value::object({{"Name", spec.driver()}, {"Options", network_options(network)}}));
  out.set("IPAMOptions", swarm_ipam_document(network.subnets()));
  return out;
}

}  // namespace shoal::cli
