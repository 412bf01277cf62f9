#include "manager/control/returning_endpoints.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "manager/control/down_nodes.h"
#include "model/container/compose_names.h"
#include "model/rules/rules.h"

namespace shoal::manager::control {
namespace {

// Containers may share an alias, so only an owner that came later counts. The node's own endpoints
// were lost together with this one, and the tasks of a service come and go.
Status check_no_new_owner(const Store& store, const AttachEndpoint& attach, WallTime since) {
  std::set<std::string> names{folded(attach.spec.name)};
  for (const std::string& alias : attach.spec.aliases) names.insert(folded(alias));
  for (const Endpoint* other : store.endpoints_of(attach.network_id)) {
    const Service* const service = store.service(other->service_id);
    if (service == nullptr && other->node_id == attach.node_id) continue;
    if (are_compose_replicas(attach.spec, other->spec)) continue;
    if ((service != nullptr ? service->created_at : other->created_at) <= since) continue;
    std::vector<std::string> theirs = other->spec.aliases;
    theirs.push_back(service != nullptr ? service->spec.name : other->spec.name);
    for (const std::string& name : theirs) {
      if (!names.contains(folded(name))) continue;
      return already_exists("the name \"" + name + "\" now belongs to \"" + theirs.back() + "\"");
    }
  }
  return ok_status();
}

// A restored backup may list the same container under the ID that its host had before it joined
// again. That node never reports, so until one does, its leases are no proof of another owner.
const Endpoint* unconfirmed_namesake(const Store& store, std::string_view network,
                                     const NodeId& node, const EndpointSpec& spec) {
  const Result<const Network*> found = store.find_network(network);
  if (!found || store.recovering_nodes().empty()) return nullptr;
  for (const Endpoint* other : store.endpoints_of((*found)->id)) {
    const auto holds = [other](const Ip& ip) {
      return std::ranges::count(other->addresses, ip, &Prefix::ip) != 0;
    };
    if (are_compose_replicas(spec, other->spec) && std::ranges::none_of(spec.addresses, holds)) {
      continue;
    }
    const Node* const owner = store.node(other->node_id);
    if (owner != nullptr && owner->id != node && owner->recovery.awaited_since != WallTime() &&
        folded(other->spec.name) == folded(spec.name)) {
      return other;
    }
  }
  return nullptr;
}

}  // namespace

Result<Command> attach_returning(const Store& store, EndpointId id, std::string_view network,
                                 const NodeId& node, EndpointSpec spec,
                                 const PreviousLease& previous, Draw draw) {
  // A node that left without reaching a manager is still listed, and so are its leases.
  const Endpoint* old = store.endpoint(previous.replaces);
  if (old == nullptr && !previous.replaces.empty()) {
    old = unconfirmed_namesake(store, network, node, spec);
  }
  if (old != nullptr) {
    const std::string owner = old->node_id.str();
    return conflict("its previous lease still belongs to node " + owner +
                    "; if that node has left, run `shoal node rm " + owner + "` on a manager");
  }
  if (!previous.replaces.empty() && was_released_by_force(store, previous.replaces)) {
    return already_exists("it was disconnected by force");
  }
  Command command = SHOAL_TRY(attach_endpoint(store, id, network, node, std::move(spec), draw));
  const auto& attach = std::get<AttachEndpoint>(command.operation);
  if (store.endpoint(attach.id) != nullptr) return command;  // The node repeats its request.
  if (!previous.preferred.empty()) {
    const std::set<Ip> fixed = store.addresses_to_avoid(command.operation);
    for (const Ip& ip : previous.preferred) {
      if (fixed.contains(ip)) return already_exists(ip.str() + " is a container's fixed address");
    }
  }
  if (!previous.replaces.empty())
    SHOAL_TRY(check_no_new_owner(store, attach, previous.confirmed_at));
  return command;
}

}  // namespace shoal::manager::control
