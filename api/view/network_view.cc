#include "api/view/network_view.h"

#include "api/docker/cluster/common.h"
#include "api/view/status_view.h"
#include "api/view/swarm_view.h"

namespace shoal::api::docker {
namespace {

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
            Value::object({{"Name", endpoint.spec().name()},
                           {"EndpointID", endpoint.id()},
                           {"MacAddress", endpoint.mac()},
                           {"IPv4Address", endpoint_address(endpoint, false)},
                           {"IPv6Address", endpoint_address(endpoint, true)}}));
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

}  // namespace

Value docker_network_document(const control::InspectNetworkResponse& network,
                              const EndpointContext& context) {
  control::InspectNetworkResponse without_endpoints;
  *without_endpoints.mutable_network() = network.network();
  const Value shown = cli::network_document(without_endpoints);
  Value out = Value::object({});
  for (const char* key : {"Name", "Id", "Created", "Scope", "Driver", "EnableIPv6", "IPAM",
                          "Internal", "Attachable", "Ingress", "ConfigFrom", "ConfigOnly"}) {
    out.set(key, *shown.find(key));
  }
  const bool overlay = network.network().spec().driver() == "overlay";
  out.set("Containers", local_containers(network.endpoints(), overlay, context));
  out.set("Options", network_options(network.network()));
  out.set("Labels", *shown.find("Labels"));
  if (!overlay || network.endpoints().empty()) return out;
  const std::map<std::string, Peer> peers = peers_by_node(context.status);
  out.set("Peers", network_peers(network.endpoints(), peers));
  if (context.verbose) out.set("Services", network_services(network.endpoints(), peers));
  return out;
}

}  // namespace shoal::api::docker
