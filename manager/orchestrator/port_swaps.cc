#include "manager/orchestrator/port_swaps.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "manager/orchestrator/slot_homes.h"
#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

// An update in which no task is starting or stopping, and a successor has no node.
struct StalledUpdate {
  const Service* service = nullptr;
  std::vector<TaskId> old_tasks;
  bool tied = false;       // Its tasks cannot change their nodes.
  std::set<NodeId> nodes;  // of its live tasks that do not run the wanted revision yet
};

std::optional<StalledUpdate> as_stalled(const Decision::Context& context, const Service& service) {
  StalledUpdate out{&service};
  bool has_pending = false;
  for (const Task* task : context.store.tasks_of(service.id)) {
    if (is_pending(*task)) {
      if (context.loads.node_of(task->id) != nullptr) return std::nullopt;  // It is being placed.
      has_pending = true;
      if (service.is_global()) out.nodes.insert(task->node_id);
      continue;
    }
    const Node* node = context.store.node(task->node_id);
    const bool works =
        node != nullptr && node->status.state == NodeState::kReady && !cannot_stop_tasks(*node);
    if (task->is_over() || !works) continue;
    if (!is_serving(task->status) || !context.loads.is_to_run(task->id)) return std::nullopt;
    if (task->revision == service.revision) continue;
    out.old_tasks.push_back(task->id);
    out.nodes.insert(task->node_id);
  }
  if (!has_pending) return std::nullopt;
  const SlotHomes homes = SlotHomes::without_slots(context.store, service, context.summarize);
  out.tied = service.is_global() || (homes.waits() && !homes.has_only_shared_data());
  return out;
}

bool fits_on(const Decision::Context& context, const Service& service, const NodeId& node) {
  return context.scheduler.obstacle_on(node, service, service.spec.task).empty();
}

bool can_go_on(const Decision::Context& context, const StalledUpdate& update) {
  const Service& service = *update.service;
  if (!update.tied) return context.scheduler.has_room(service, service.spec.task, context.now);
  return std::ranges::any_of(update.nodes,
                             [&](const NodeId& node) { return fits_on(context, service, node); });
}

std::vector<TaskId> old_tasks_of(const std::vector<StalledUpdate>& updates) {
  std::vector<TaskId> out;
  for (const StalledUpdate& update : updates) {
    out.insert(out.end(), update.old_tasks.begin(), update.old_tasks.end());
  }
  return out;
}

// Returns the updates that wait only for each other.
std::vector<StalledUpdate> find_deadlock(const Decision::Context& context) {
  std::vector<const Service*> services = context.store.services();
  std::erase_if(services, [](const Service* service) {
    return !is_under_way(service->update) || !has_host_ports(*service);
  });
  std::vector<StalledUpdate> updates;
  if (services.size() < 2) return updates;
  const auto has_no_room = [&](const StalledUpdate& update) { return !can_go_on(context, update); };
  for (const Service* service : services) {
    std::optional<StalledUpdate> update = as_stalled(context, *service);
    if (update && context.loads.without(update->old_tasks, [&] { return has_no_room(*update); })) {
      updates.push_back(*std::move(update));
    }
  }
  // An update that waits for something else keeps its ports, which may block further ones.
  for (size_t dropped = 1; dropped != 0;) {
    dropped = context.loads.without(old_tasks_of(updates),
                                    [&] { return std::erase_if(updates, has_no_room); });
  }
  return updates;
}

// Returns true if one of the updates needs a port of `old`, whose own successor will find a node.
bool is_worth_stopping(const Decision::Context& context, const std::vector<StalledUpdate>& updates,
                       const StalledUpdate& own, const Task& old) {
  const NodeId& node = old.node_id;
  std::vector<TaskId> others = old_tasks_of(updates);
  if (std::erase(others, old.id) == 0) return false;
  std::erase_if(others, [&](const TaskId& id) { return *context.loads.node_of(id) != node; });
  const auto fits_after_stop = [&](const Service& service) {
    return context.loads.without({&old.id, 1}, [&] { return fits_on(context, service, node); });
  };
  const auto needs_its_port = [&](const StalledUpdate& update) {
    if (&update == &own || (update.tied && !update.nodes.contains(node))) return false;
    // An empty task spec reserves nothing, so only a port of `old` can be in its way.
    return fits_after_stop(*update.service) &&
           !context.scheduler.obstacle_on(node, *update.service, TaskSpec()).empty();
  };
  return context.loads.without(others, [&] {
    return (!own.tied || fits_after_stop(*own.service)) &&
           std::ranges::any_of(updates, needs_its_port);
  });
}

}  // namespace

const Task* find_swap_blocker(const Decision::Context& context,
                              std::span<const Task* const> old_tasks) {
  const std::vector<StalledUpdate> updates = find_deadlock(context);
  for (const StalledUpdate& own : updates) {
    if (own.service->id != context.service.id) continue;
    for (const Task* old : old_tasks) {
      if (is_worth_stopping(context, updates, own, *old)) return old;
    }
  }
  return nullptr;
}

}  // namespace shoal::manager
