// The leader decides here whether a command may reuse quarantined addresses. The decision travels
// in the command, so every replica and every replay of the log reaches the same state.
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

bool Store::needs_address_reuse(const Operation& operation, uint64_t pending) const {
  const uint64_t needed = addresses_needed(operation);
  if (needed == 0 || !check_version(kAddressReuseVersion)) return false;
  const auto is_short = [&](const NetworkId& id) {
    const NetworkState* const state = find_state(id);
    return state != nullptr && !state->addresses.has_free(needed + pending);
  };
  const auto has_short_network = [&](const ServiceSpec& spec) {
    return std::ranges::any_of(spec.task.networks, is_short, &NetworkUse::network);
  };
  if (const auto* attach = std::get_if<AttachEndpoint>(&operation)) {
    return is_short(attach->network_id);
  }
  if (const auto* create = std::get_if<CreateService>(&operation)) {
    return has_short_network(create->spec);
  }
  if (const auto* update = std::get_if<UpdateService>(&operation)) {
    if (!update->rollback) return has_short_network(update->spec);
    const Service* const found = service(update->id);
    return found != nullptr && found->previous && has_short_network(*found->previous);
  }
  const Service* const found = service(std::get<ChangeTasks>(operation).service);
  if (found == nullptr) return false;
  return has_short_network(found->spec) || (found->has_ingress() && is_short(ingress_));
}

}  // namespace shoal::manager
