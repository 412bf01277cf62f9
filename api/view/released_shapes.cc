#include "api/view/released_shapes.h"

#include "api/view/file_view.h"
#include "api/view/network_view.h"
#include "api/view/node_view.h"
#include "api/view/system_view.h"
#include "api/view/values.h"
#include "api/view/volume_view.h"
#include "base/codec/text.h"

namespace shoal::cli {
namespace {

// Docker lists the containers of one host by their IDs. Shoal lists all endpoints by their own.
Value all_network_members(const control::InspectNetworkResponse& response) {
  Value members = Value::object({});
  for (const common::Endpoint& endpoint : response.endpoints()) {
    members.set(endpoint.id(), reshaped(network_member(endpoint),
                                        {{"NodeID", endpoint.node_id()},
                                         {"Aliases", list_value(endpoint.spec().aliases())}}));
  }
  return members;
}

Value subnet_usage(const control::InspectNetworkResponse& response) {
  Value usage = Value::array();
  for (const auto& subnet : response.usage()) {
    usage.push(Value::object({{"Subnet", subnet.subnet()},
                              {"Size", subnet.size()},
                              {"Used", subnet.used()},
                              {"Quarantined", subnet.quarantined()},
                              {"Free", subnet.free()}}));
  }
  return usage;
}

std::optional<Value> only_if(bool condition, Value value) {
  return condition ? std::optional(std::move(value)) : std::nullopt;
}

}  // namespace

Value network_document(const control::InspectNetworkResponse& response) {
  const common::Network& network = response.network();
  return reshaped(docker_network_document(network),
                  {{"Containers", all_network_members(response)},
                   {"Options", map_value(network.spec().options())},  // without the VNI
                   {"VNI", network.vni()},
                   {"Usage", subnet_usage(response)},
                   {"Version", Value::object({{"Index", network.version()}})},
                   {"Notes", only_if(!response.notes().empty(), list_value(response.notes()))}});
}

Value node_document(const common::Node& node) {
  const common::NodeDescription& description = node.description();
  const auto& addresses = node.addresses();
  const bool behind_nat = !addresses.nat_address().empty();
  const bool has_virtual = !addresses.virtual_address().empty();
  return reshaped(docker_node_document(node, {}),
                  {{"Description.TLSInfo", std::nullopt},  // `shoal ca` shows it
                   {"Description.Kernel", description.kernel()},
                   {"Description.Features", list_value(description.features())},
                   {"Description.Runtimes",
                    only_if(!description.runtimes().empty(), list_value(description.runtimes()))},
                   {"Description.TunnelKey", to_hex(as_bytes(description.tunnel_key()))},
                   {"Status.Message", node.status().message()},  // also if it is empty
                   {"Status.Addr", addresses.data_path()},       // not the advertised address
                   {"Addresses", Value::object({{"Control", addresses.control()},
                                                {"Gossip", addresses.gossip()},
                                                {"DataPath", addresses.data_path()}})},
                   {"Addresses.NAT", only_if(behind_nat, addresses.nat_address())},
                   {"Addresses.Virtual", only_if(has_virtual, addresses.virtual_address())},
                   {"Tunnel", only_if(node.has_tunnel(), tunnel_value(node))},
                   {"Health", warnings_value(node.health())}});
}

Value file_document(const services::File& file) {
  return reshaped(docker_file_document(file), {{"DataVersion", data_version_of(file)}});
}

Value volume_document(const containers::Volume& volume) {
  return reshaped(docker_volume_document(volume),
                  {{"Labels", map_value(volume.labels())},  // never null
                   {"Options", map_value(volume.options())}});
}

Value info_document(const resources::SystemDescription& system) {
  const std::string& cluster = system.status().cluster_id();
  constexpr int kReleasedApiVersion = 44;  // Later versions omit members.
  return reshaped(engine_info_document(system, {}, kReleasedApiVersion, false),
                  {{"Debug", std::nullopt},  // only the daemon knows it
                   {"LoggingDriver", system.log_driver().empty() ? "local" : system.log_driver()},
                   {"ServerVersion", system.status().version()},
                   {"Swarm.Nodes", system.nodes()},  // also if it is 0
                   {"Swarm.Managers", system.managers()},
                   {"Swarm.Cluster", only_if(!cluster.empty(), Value::object({{"ID", cluster}}))}});
}

}  // namespace shoal::cli
