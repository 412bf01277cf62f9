// The leader decides here whether a command may reuse quarantined addresses, and which addresses
// it avoids. The decision travels in the command, so every replica and every replay of the log
// reaches the same state.
#include <algorithm>

#include "manager/store/store.h"

namespace shoal::manager {

uint64_t Store::addresses_needed(const Operation& operation) {
  if (const auto* tasks = std::get_if<ChangeTasks>(&operation)) return tasks->create.size();
  const bool allocates = std::holds_alternative<AttachEndpoint>(operation) ||
                         std::holds_alternative<CreateService>(operation) ||
                         std::holds_alternative<UpdateService>(operation);
  return allocates ? 1 : 0;
}

std::vector<const Store::NetworkState*> Store::allocating_networks(
    const Operation& operation) const {
  std::vector<const NetworkState*> out;
  const auto add_networks = [&](const ServiceSpec& spec) {
    for (const NetworkUse& use : spec.task.networks) out.push_back(find_state(use.network));
  };
  if (const auto* attach = std::get_if<AttachEndpoint>(&operation)) {
    out.push_back(find_state(attach->network_id));
  } else if (const auto* create = std::get_if<CreateService>(&operation)) {
    add_networks(create->spec);
  } else if (const auto* update = std::get_if<UpdateService>(&operation)) {
    const Service* const found = service(update->id);
    if (!update->rollback) add_networks(update->spec);
    if (update->rollback && found != nullptr && found->rollback_target(update->to_earlier)) {
      add_networks(*found->rollback_target(update->to_earlier));
    }
  } else if (const Service* const found = service(std::get<ChangeTasks>(operation).service)) {
    add_networks(found->spec);
    if (found->has_ingress()) out.push_back(find_state(ingress_));
  }
  std::erase(out, nullptr);
  return out;
}

bool Store::needs_address_reuse(const Operation& operation, uint64_t pending) const {
  const uint64_t needed = addresses_needed(operation);
  if (needed == 0) return false;
  return std::ranges::any_of(allocating_networks(operation), [&](const NetworkState* state) {
    return !state->addresses.has_free(needed + pending);
  });
}

std::set<Ip> Store::addresses_to_avoid(const Operation& operation) const {
  constexpr size_t kMaxAvoided = 1024;
  std::set<Ip> out;
  if (addresses_needed(operation) == 0) return out;
  for (const NetworkState* state : allocating_networks(operation)) {
    const AddressSpace& space = state->addresses;
    for (const auto& [id, node] : nodes_) {
      for (const Ip& ip : node.description.local_ranges.fixed) {
        if (space.holder(ip) == nullptr && space.can_be_given(ip)) out.insert(ip);
        if (out.size() == kMaxAvoided) return out;
      }
    }
  }
  return out;
}

}  // namespace shoal::manager
