#include "manager/control/kept_data.h"

#include <algorithm>
#include <tuple>

#include "manager/control/data_moves.h"
#include "manager/orchestrator/slot_homes.h"
#include "manager/scheduler/scheduler.h"
#include "manager/store/release_records.h"
#include "model/copy_orders.h"
#include "model/data_ties.h"
#include "model/project_data.h"
#include "model/project_services.h"
#include "model/task_conditions.h"

namespace shoal::manager::control {
namespace {

const ServiceSpec& spec_in_effect(const Store& store, const Service& service) {
  const bool runs = std::ranges::any_of(store.tasks_of(service.id), [&](const Task* task) {
    return task->revision == service.revision && is_serving(task->status);
  });
  const bool in_effect = !service.previous || has_taken_effect(service.update.state, runs);
  return in_effect ? service.spec : *service.previous;
}

std::vector<const Node*> nodes_with_data(const Store& store, const Service& service,
                                         const SummarizeContainer& summarize) {
  std::vector<const Node*> nodes;
  const SlotHomes homes(store, service, summarize);
  for (const auto& [slot, own] : homes.all()) {
    if (homes.waits() || homes.has_volumes()) nodes.push_back(store.node(own.front().node));
  }
  const ServiceSpec& spec = service.spec;
  if (!nodes.empty() || !is_of_project(spec.labels)) return nodes;
  // A job has no slots, and a server may only read its files or have a port on its node.
  const ContainerSummary container = summarize(spec.task);
  if (container.has_bind_mounts || !container.local_volumes.empty() ||
      std::ranges::count(spec.ports, PublishMode::kHost, &ServicePort::mode) != 0) {
    nodes.push_back(store.node(NodeId(pin_in(spec.task.placement.constraints))));
  }
  return nodes;
}

// Returns the nodes to which the project's other services with this storage are pinned.
std::set<std::string> pins_of_companions(const Store& store, const Service& service,
                                         const SummarizeContainer& summarize) {
  std::set<std::string> pins;
  const ContainerSummary own = summarize(service.spec.task);
  for (const Service* other : services_of_project(store, project_of_service(service.spec))) {
    if (!share_storage(own, summarize(other->spec.task), true)) continue;
    pins.insert(pin_in(other->spec.task.placement.constraints));
  }
  return pins;
}

}  // namespace

std::optional<ServiceSpec> rollback_with_data(const Store& store, const Service& service,
                                              const ServiceSpec& target,
                                              const SummarizeContainer& summarize,
                                              const WithDataOf& with_data_of) {
  const ServiceSpec& present = spec_in_effect(store, service);
  ServiceSpec out = target;
  if (is_of_project(service.spec.labels)) {
    out.task.container = with_data_of(target.task.container, present.task.container);
  }
  const bool keeps_mounts = out.task.container != target.task.container;
  if (keeps_mounts) {
    out.update.order = present.update.order;
    out.rollback.order = present.rollback.order;
    for (const char* key : {kStableLabel, kDirectoryLabel}) {
      if (present.labels.contains(key)) out.labels[key] = present.labels.at(key);
    }
  }
  const std::vector<std::string>& current = service.spec.task.placement.constraints;
  if ((keeps_mounts && !pin_in(current).empty()) ||
      keeps_constraints(target.task.placement.constraints, current,
                        nodes_with_data(store, service, summarize))) {
    out.task.placement.constraints = current;
  }
  return out == target ? std::nullopt : std::optional(std::move(out));
}

void repin_released(const Store& store, const Service& before, const SummarizeContainer& summarize,
                    ServiceSpec& next) {
  const NodeId pin(pin_in(next.task.placement.constraints));
  const ServiceLabels labels = parse_slot_labels(next);
  if (pin.empty() || labels.released.empty() || !is_project_server(next)) return;
  const Node* const pinned = store.node(pin);
  if (pinned != nullptr && !Scheduler::excludes(*pinned, next.task)) return;
  const SlotHomes homes(store, before, summarize);
  const Home* given_up = nullptr;
  for (const auto& [slot, own] : homes.all()) {
    const Home& home = own.front();
    if (home.node == pin && !home.released && labels.releases(home.task)) given_up = &home;
  }
  if (given_up == nullptr) return;

  const std::set<std::string> companions = pins_of_companions(store, before, summarize);
  const Node* const namesake = homes.rejoined(*given_up);
  const auto rank = [&](const Node* node) {
    return std::tuple(!companions.contains(node->id.str()), node != namesake,
                      ignores_copy_orders(*node), !host_port_conflict(store, before, *node).empty(),
                      store.tasks_of_node(node->id).size());
  };
  std::vector<const Node*> nodes = store.nodes();
  std::erase_if(nodes, [&](const Node* node) {
    TaskSpec task = next.task;
    task.placement.constraints = repinned(std::move(task.placement.constraints), *node);
    return Scheduler::excludes(*node, task).has_value();
  });
  if (nodes.empty()) return;
  std::vector<std::string>& constraints = next.task.placement.constraints;
  constraints = repinned(constraints, **std::ranges::min_element(nodes, {}, rank));
}

}  // namespace shoal::manager::control
