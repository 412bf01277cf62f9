#include "manager/control/down_nodes.h"

#include <algorithm>

#include "manager/control/queries.h"
#include "model/container/compose_names.h"
#include "model/rules/rules.h"

namespace shoal::manager::control {
namespace {

bool is_on_down_node(const Store& store, const Endpoint& endpoint) {
  const Node* node = store.node(endpoint.node_id);
  return node != nullptr && node->status.state == NodeState::kDown;
}

// The store checks the name before the addresses, so this finds the endpoint that its error names.
const Endpoint* conflicting_endpoint(const Store& store, const NetworkId& network,
                                     const EndpointSpec& spec) {
  const std::vector<const Endpoint*> all = store.endpoints_of(network);
  const std::string name = folded(spec.name);
  for (const Endpoint* endpoint : all) {
    if (folded(endpoint->spec.name) == name && !are_compose_replicas(spec, endpoint->spec)) {
      return endpoint;
    }
  }
  for (const Ip& ip : spec.addresses) {
    for (const Endpoint* endpoint : all) {
      if (std::ranges::count(endpoint->addresses, ip, &Prefix::ip) != 0) return endpoint;
    }
  }
  return nullptr;
}

}  // namespace

Result<Command> release_endpoint(const Store& store, std::string_view network,
                                 std::string_view endpoint, const NodeId& self, Draw draw) {
  const Endpoint found = SHOAL_TRY(inspect_endpoint(store, network, endpoint)).endpoint;
  const std::string subject = "endpoint \"" + found.spec.name + "\"";
  if (found.node_id == self) return not_found(subject + " is being released by its own node");
  if (!found.service_id.empty()) {
    return conflict(subject + " belongs to a service: update or remove the service instead");
  }
  if (!is_on_down_node(store, found)) {
    return conflict(subject + " is attached on node " + store.node_name(found.node_id) +
                    ", which is not down: detach it there");
  }
  Command command = SHOAL_TRY(propose(store, DetachEndpoint{found.id, found.node_id}, draw));
  // A request that is already on record would have no effect.
  if (!was_released_by_force(store, found.id)) command.request = found.id.str();
  return command;
}

bool was_released_by_force(const Store& store, const EndpointId& id) {
  const auto record = store.handled(id.str(), 0);
  return record && record->has_value();
}

Error advise_release(const Store& store, std::string_view network, const EndpointSpec& spec,
                     Error error) {
  if (error.code != ErrorClass::kAlreadyExists) return error;
  const auto found = store.find_network(network);
  const Endpoint* holder = found ? conflicting_endpoint(store, (*found)->id, spec) : nullptr;
  if (holder == nullptr || !holder->service_id.empty() || !is_on_down_node(store, *holder)) {
    return error;
  }
  const std::string node = store.node_name(holder->node_id);
  const std::string name = has_per_host_name(holder->spec) ? holder->id.str() : holder->spec.name;
  error.message += "; node " + node + " is down, so run `shoal network disconnect --force " +
                   (*found)->spec.name + " " + name + "` on a manager, or `shoal node rm " + node +
                   "` if the node is gone for good";
  return error;
}

}  // namespace shoal::manager::control
