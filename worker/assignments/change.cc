#include "worker/assignments/change.h"

#include <algorithm>

namespace shoal::worker {

AssignmentChange apply_update(Catalogue& catalogue, const Assignments& update, Instant opened) {
  const Catalogue& before = catalogue;
  const auto is_renamed = [&before](const ServiceView& service) {
    const auto known = before.services().find(service.id);
    return known == before.services().end() || known->second->name != service.name ||
           known->second->networks != service.networks;
  };
  const auto has_task = [](const manager::Endpoint& endpoint) { return !endpoint.task_id.empty(); };
  const auto had_task = [&](const EndpointId& id) {
    const auto known = before.endpoints().find(id);
    return known != before.endpoints().end() && has_task(known->second);
  };
  AssignmentChange change{{}, update, opened};
  change.nodes = update.complete || !update.nodes.empty() || !update.removed_nodes.empty();
  change.service_names = update.complete || !update.removed_services.empty() ||
                         std::ranges::any_of(update.services, is_renamed);
  change.task_endpoints = std::ranges::any_of(update.endpoints, has_task) ||
                          std::ranges::any_of(update.removed_endpoints, had_task);
  static_cast<ServiceDelta&>(change) = catalogue.apply(update);
  change.shared_objects = change.nodes || !change.services.empty() || !update.networks.empty() ||
                          !update.removed_networks.empty();
  return change;
}

}  // namespace shoal::worker
