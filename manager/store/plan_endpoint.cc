#include <utility>

#include "base/ports/ports.h"
#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "manager/store/name_holder.h"
#include "manager/store/store.h"
#include "model/cluster_version.h"
#include "model/container/compose_names.h"
#include "model/container/long_names.h"
#include "model/ingress.h"
#include "model/rules/rules.h"

namespace shoal::manager {

Status Store::check_attach(const AttachEndpoint& op, const NetworkState*& state) const {
  SHOAL_TRY(EndpointId::parse(op.id.str()));
  const NetworkState* found = find_state(op.network_id);
  if (found == nullptr || found->network.is_removed()) {
    return not_found("no such network: " + printable(op.network_id.str()));
  }
  state = found;
  const std::string& network_name = state->network.spec.name;
  if (state->network.spec.swarm_scope) {
    return conflict("node " + node_name(op.node_id) + " cannot use the swarm-scoped network \"" +
                    network_name + "\" yet: try again")
        .because(ErrorReason::kNetworkNotOnHost);
  }
  const bool of_node =
      state->network.spec.ingress && op.spec.name == ingress_endpoint_name(op.node_id);
  if (!state->network.spec.attachable && !of_node) return not_attachable_error(state->network.spec);
  if (node(op.node_id) == nullptr) {
    return not_found("no such node: " + printable(op.node_id.str()));
  }
  SHOAL_TRY(check_endpoint_spec(op.spec));
  SHOAL_TRY(check_name_is_free(*state, op.spec, op.node_id, op.id));
  if (!op.spec.mac || !state->macs.contains(*op.spec.mac)) return ok_status();
  for (const auto& [name, other] : state->endpoints) {
    if (other->mac != *op.spec.mac) continue;
    return already_exists("MAC address " + other->mac.str() + " is already used by endpoint \"" +
                          other->spec.name + "\" on network \"" + network_name + "\" (" +
                          place_of(*other) + "): choose another");
  }
  return already_exists("MAC address " + op.spec.mac->str() + " is already used: choose another");
}

// One name must not lead to two sets of data, whatever numbers the service's containers have.
Status Store::check_single_host(const NetworkState& state, const EndpointSpec& spec,
                                const NodeId& node) const {
  const std::string_view service = compose_service_of(spec);
  if (service.empty()) return ok_status();
  for (const std::string& prefix : generated_name_prefixes(service)) {
    for (auto it = state.endpoints.lower_bound(prefix);
         it != state.endpoints.end() && it->first.starts_with(prefix); ++it) {
      const Endpoint& other = *it->second;
      if (other.node_id == node || compose_service_of(other.spec) != service ||
          are_compose_replicas(spec, other.spec)) {
        continue;
      }
      return already_exists(format(
          "endpoint \"{}\" already exists on network \"{}\" ({}), and its Compose service has a "
          "writable volume or bind, so its name would lead to two sets of data: stop the service "
          "there, or give it the label {}=true on both hosts and run `shoal compose up -d` there "
          "first",
          other.spec.name, state.network.spec.name, place_of(other), kMultiHostLabel));
    }
  }
  return ok_status();
}

// A long name may be held under its abbreviation, from the time before all managers accepted it.
Status Store::check_name_is_free(const NetworkState& state, const EndpointSpec& spec,
                                 const NodeId& node, const EndpointId& self) const {
  // Managers of 0.6.0 apply the same entry, and know only unique names.
  const bool may_share = cluster_->cluster_version >= std::to_underlying(ClusterVersion::k0_7);
  if (may_share) SHOAL_TRY(check_single_host(state, spec, node));
  const auto counts = [&](const Endpoint& other) {
    return other.id != self &&
           (!may_share || other.node_id == node || !are_compose_replicas(spec, other.spec));
  };
  for (const std::string& form : {spec.name, short_form_of(spec.name)}) {
    const Endpoint* const other = name_holder(state, form, counts);
    if (other == nullptr) continue;
    const char* remedy = "choose another name, or detach that endpoint first";
    if (has_per_host_name(spec) && !other->is_vip() && other->node_id != node) {
      remedy = may_share ? "if it is of the same Compose project and was started by Shoal 0.6, "
                           "stop and start it; otherwise rename the project"
                         : "upgrade all nodes to Shoal 0.7, or rename the Compose project";
    }
    return already_exists(format("endpoint \"{}\" already exists on network \"{}\" ({}): {}",
                                 other->spec.name, state.network.spec.name, place_of(*other),
                                 remedy));
  }
  return ok_status();
}

Result<Store::Plan> Store::plan(const RenameEndpoint& op, const Context& context) const {
  const Endpoint* found = endpoint(op.id);
  if (found == nullptr) return not_found("no such endpoint: " + printable(op.id.str()));
  const NetworkState& state = *find_state(found->network_id);
  if (found->node_id != op.node_id || !found->service_id.empty() || state.network.spec.ingress) {
    return permission_denied("cannot rename endpoint \"" + found->spec.name +
                             "\": it belongs to a service, to the routing mesh or to another node");
  }
  if (found->spec.name == op.name) return Plan{*found, {}};
  SHOAL_TRY(check_endpoint_name(op.name));
  Endpoint renamed = *found;
  renamed.spec.name = op.name;
  SHOAL_TRY(check_name_is_free(state, renamed.spec, op.node_id, op.id));
  renamed.version = context.index;
  // The indexes know an endpoint by its name. Its addresses are not quarantined in between.
  return Plan{renamed, {{*found, true}, {renamed, false}}};
}

Result<Store::Plan> Store::plan(const AttachEndpoint& op, const Context& context) const {
  if (const Endpoint* made = endpoint(op.id)) {
    if (made->network_id == op.network_id && made->node_id == op.node_id && made->spec == op.spec) {
      return Plan{*made, {}};
    }
    return already_exists("endpoint ID " + op.id.str() + " is already in use by endpoint \"" +
                          made->spec.name + "\" (" + place_of(*made) + ")");
  }
  const NetworkState* state = nullptr;
  SHOAL_TRY(check_attach(op, state));
  Endpoint made;
  made.id = op.id;
  made.network_id = op.network_id;
  made.node_id = op.node_id;
  made.spec = op.spec;
  Plan result;
  SeededRng rng(context.seed);
  result.answer = SHOAL_TRY(lease(*state, std::move(made), rng, context, result.changes));
  return result;
}

Result<Endpoint> Store::lease(const NetworkState& state, Endpoint endpoint, Rng& rng,
                              const Context& context, std::vector<Change>& changes) const {
  const auto reuse =
      context.reuse_quarantined ? AddressSpace::Reuse::kOldest : AddressSpace::Reuse::kNever;
  // A task stores the error, so its remedy changes only once all managers would store the same.
  const bool can_add_subnet = cluster_->cluster_version >= std::to_underlying(ClusterVersion::k0_7);
  auto chosen = state.addresses.choose(endpoint.spec.addresses, context.now, reuse, context.avoided,
                                       can_add_subnet);
  // No traffic uses a virtual IP on the ingress network, so it yields to a task or a node.
  if (!chosen && state.network.spec.ingress && !endpoint.is_vip() &&
      endpoint.spec.addresses.empty()) {
    const auto vip = std::ranges::find_if(state.endpoints,
                                          [](const auto& named) { return named.second->is_vip(); });
    if (vip != state.endpoints.end()) {
      changes.push_back({*vip->second, true});
      chosen = AddressSpace::Choice();
      chosen->addresses = vip->second->addresses;
    }
  }
  auto choice = SHOAL_TRY(std::move(chosen));
  endpoint.addresses = std::move(choice.addresses);
  if (endpoint.spec.mac) {
    endpoint.mac = *endpoint.spec.mac;
  } else {
    // This ends, because a network cannot hold 2^46 endpoints.
    do {
      endpoint.mac = Mac::from_random(rng.next());
    } while (state.macs.contains(endpoint.mac));
  }
  endpoint.created_at = context.now;
  endpoint.version = context.index;
  for (const Ip& ip : choice.recalled) {
    const WallTime until = *state.addresses.quarantined_until(ip);
    changes.push_back({Quarantined{endpoint.network_id, ip, until}, true});
  }
  for (const AddressCursor& cursor : choice.cursors) changes.push_back({cursor, false});
  changes.push_back({endpoint, false});
  return endpoint;
}

std::string Store::place_of(const Endpoint& endpoint) const {
  return endpoint.is_vip() ? "service" : "node " + node_name(endpoint.node_id);
}

Result<Store::Plan> Store::plan(const DetachEndpoint& op, const Context& context) const {
  const Endpoint* found = endpoint(op.id);
  if (found == nullptr) return Plan{};
  if (found->is_vip()) {
    return conflict("endpoint \"" + found->spec.name +
                    "\" is the virtual IP of a service: it is removed together with the service");
  }
  if (!op.node_id.empty() && op.node_id != found->node_id) {
    return permission_denied("endpoint \"" + found->spec.name + "\" is attached on node " +
                             node_name(found->node_id) + ", not on node " + node_name(op.node_id) +
                             ": detach it there");
  }
  Plan result{*found, {}};
  plan_release(*found, context.now, result.changes);
  // A forced release has the endpoint's ID as its request ID. It is remembered, so that the
  // endpoint's container is not reconnected.
  if (!context.request.empty()) {
    remember_removal(context.request, NetworkId(op.id.str()), context.index, result.changes);
  }
  return result;
}

void Store::plan_release(const Endpoint& endpoint, WallTime now,
                         std::vector<Change>& changes) const {
  changes.push_back({endpoint, true});
  for (const Prefix& address : endpoint.addresses) {
    changes.push_back({Quarantined{endpoint.network_id, address.ip, now + kQuarantine}, false});
  }
}

}  // namespace shoal::manager
