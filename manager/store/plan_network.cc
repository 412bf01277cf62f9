#include <algorithm>
#include <utility>

#include "base/types/error_reason.h"
#include "manager/store/store.h"
#include "model/ingress.h"
#include "model/ipam/subnet_plan.h"
#include "model/overlay_client.h"
#include "model/rules/rules.h"

namespace shoal::manager {

Result<Store::Plan> Store::plan(const CreateNetwork& op, const Context& context) const {
  SHOAL_TRY(NetworkId::parse(op.id.str()));
  if (const Network* made = network(op.id)) {
    if (made->spec == op.spec) return Plan{*made, {}};
    return already_exists("network ID " + op.id.str() + " is already in use by network \"" +
                          made->spec.name + "\"");
  }
  SHOAL_TRY(check_network_spec(op.spec));
  if (network_names_.contains(op.spec.name)) {
    return already_exists("network \"" + op.spec.name + "\" already exists")
        .because(ErrorReason::kNameInUse, op.spec.name);
  }
  if (const Network* other = network(ingress_); op.spec.ingress && other != nullptr) {
    return conflict("network \"" + other->spec.name +
                    "\" is already the ingress network: remove it first");
  }

  Network made;
  made.id = op.id;
  made.spec = op.spec;
  made.created_at = made.updated_at = context.now;
  made.version = context.index;
  if (op.spec.swarm_scope) return Plan{made, {{made, false}}};
  const Pools pools{cluster_->address_pools, cluster_->mask_length_v4, cluster_->mask_length_v6};
  made.subnets = SHOAL_TRY(plan_subnets(op.spec, pools, subnets_, op.avoid));

  Plan result;
  if (const auto asked = SHOAL_TRY(requested_vni(op.spec))) {
    SHOAL_TRY(vnis_.check(*asked));
    made.vni = *asked;
  } else {
    made.vni = SHOAL_TRY(vnis_.draw(op.first_vni.value_or(cluster_->next_vni)));
  }
  result.changes.push_back({made, false});
  result.answer = std::move(made);
  return result;
}

Result<Store::Plan> Store::plan(const RemoveNetwork& op, const Context& context) const {
  const NetworkState* found = find_state(op.id);
  if (found == nullptr || found->network.is_removed()) {
    return not_found("no such network: " + printable(op.id.str()));
  }
  const NetworkState& state = *found;
  Plan result{state.network, {}};
  if (state.network.spec.ingress) {
    for (const auto& [port, publishers] : published_) {
      if (!publishers.ingress.empty()) {
        const Service* user = service(publishers.ingress.begin()->first);
        return conflict(
            "network \"" + state.network.spec.name + "\" is in use by service \"" +
            user->spec.name + "\", which publishes port " + std::to_string(port.second) +
            " on the routing mesh: remove the port with --publish-rm, or remove the service");
      }
    }
    // The nodes' own endpoints are there for services alone.
    for (const auto& [name, endpoint] : state.endpoints) {
      if (name != ingress_endpoint_name(endpoint->node_id)) return in_use(state);
      result.changes.push_back({*endpoint, true});
    }
  } else if (!state.endpoints.empty() || !state.services.empty()) {
    return in_use(state);
  }
  plan_erase(state, context.index, result.changes);
  remember_removal(context.request, op.id, context.index, result.changes);
  return result;
}

Result<Store::Plan> Store::plan(const RetireNetwork& op, const Context& context) const {
  const NetworkState* state = find_state(op.id);
  const auto is_stopping = [this](const auto& named) {
    const Task* user = task(named.second->task_id);
    return user != nullptr && user->desired != TaskState::kRunning;
  };
  const bool waits = state != nullptr && !state->network.is_removed() &&
                     !state->network.spec.ingress && state->services.empty() &&
                     !state->endpoints.empty() &&
                     std::ranges::all_of(state->endpoints, is_stopping);
  if (!waits) return plan(RemoveNetwork{op.id}, context);

  // Older workers do not know removed_name, so the generated name keeps their lookups unambiguous.
  Network retired = state->network;
  retired.removed_name = std::exchange(retired.spec.name, "removed-" + op.id.str());
  if (network_names_.contains(retired.spec.name)) return in_use(*state);
  retired.updated_at = context.now;
  retired.version = context.index;
  // The cluster's record must not be older, or the search for a VNI would continue at this one.
  Cluster after = *cluster_;
  after.version = context.index;
  Plan result{state->network, {}};
  result.changes.push_back({std::move(after), false});
  result.changes.push_back({std::move(retired), false});
  remember_removal(context.request, op.id, context.index, result.changes);
  return result;
}

void Store::plan_erase(const NetworkState& state, uint64_t index,
                       std::vector<Change>& changes) const {
  for (const auto& [ip, until] : state.addresses.quarantined()) {
    changes.push_back({Quarantined{state.network.id, ip, until}, true});
  }
  for (const AddressCursor& cursor : state.addresses.cursors()) changes.push_back({cursor, true});
  if (state.network.version == vni_drawn_at_) {
    // With it goes what tells where the search for a VNI goes on.
    Cluster after = *cluster_;
    after.version = index;
    changes.push_back({std::move(after), false});
  }
  changes.push_back({state.network, true});
}

void Store::erase_unused_retired(std::vector<Change>& changes) {
  for (auto next = retired_.begin(); next != retired_.end();) {
    const NetworkState& state = *find_state(*next++);
    if (!state.endpoints.empty()) continue;
    const size_t first = changes.size();
    plan_erase(state, applied_index_, changes);
    for (size_t i = first; i < changes.size(); ++i) commit(changes[i]);
  }
}

Error Store::in_use(const NetworkState& state) const {
  if (!state.services.empty()) {
    const Service* user = service(*state.services.begin());
    return conflict("network \"" + state.network.spec.name + "\" is in use by service \"" +
                    user->spec.name + "\": remove the service first");
  }
  std::string names;
  size_t named = 0;
  for (const auto& [name, endpoint] : state.endpoints) {
    if (named++ == kNamedInRefusal) break;
    names += (names.empty() ? "" : ", ") + endpoint->spec.name + " (" + place_of(*endpoint) + ")";
  }
  if (state.endpoints.size() > kNamedInRefusal) {
    names += " and " + std::to_string(state.endpoints.size() - kNamedInRefusal) + " more";
  }
  const auto is_exposed = [](const auto& each) {
    return client_kind(each.second->spec) == kHostClient;
  };
  const std::string& name = state.network.spec.name;
  std::string remedy = "detach them first";
  if (std::ranges::all_of(state.endpoints, is_exposed)) {
    remedy = "run `shoal network unexpose " + name + "` there first";
  }
  return conflict("network \"" + name + "\" is in use by " + names + ": " + remedy);
}

}  // namespace shoal::manager
