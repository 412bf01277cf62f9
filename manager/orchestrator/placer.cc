#include "manager/orchestrator/placer.h"

#include <algorithm>
#include <utility>

#include "manager/orchestrator/service_warnings.h"

namespace shoal::manager {

Placer::Placer(Context context) : context_(std::move(context)), service_(*context_.service) {
  for (const Task* task : context_.store.tasks_of(service_.id)) {
    if (is_pending(*task)) continue;
    Earlier& earlier = earlier_[key_of(service_, *task)];
    if (!task->is_over()) earlier.alive.push_back(task->id);
    if (task->desired == TaskState::kRemove) continue;
    if (earlier.newest == nullptr || is_older(*earlier.newest, *task)) earlier.newest = task;
  }
}

std::string Placer::obstacle_on(const NodeId& node) const {
  return context_.scheduler.obstacle_on(node, service_, service_.spec.task);
}

bool Placer::take(const NodeId& node, PlacedTask& task) const {
  if (obstacle_on(node).empty()) task.node = node;
  return !task.node.empty();
}

void Placer::choose_home(const Earlier& earlier, PlacedTask& task) {
  const SlotHomes& homes = context_.homes;
  const std::span<const Home> own = homes.of(task.slot);
  for (const Home& home : own) {
    if (home.released && !homes.stable()) continue;
    if (take(home.node, task)) return;
    const std::string reason = obstacle_on(home.node);
    if (homes.stable() && !home.released) {
      const HealthWarning warning = waiting_slot_warning(context_.store, homes, home, reason);
      task.message = warning.text();
      if (warnings_.size() >= kMaxSlotsInWarning) return;
      const std::string name = service_.spec.name + "." + std::to_string(task.slot);
      warnings_.push_back({warning.code, "task " + name + ": " + warning.cause, warning.remedy});
      return;
    }
    const auto is_free = [&] { return obstacle_on(home.node).empty(); };
    if (!task.ready && !homes.stable() && context_.loads.without(earlier.alive, is_free)) {
      task.message = "waiting for the previous task to stop, because the slot's data is on node " +
                     homes.node_name(home) + " (" + reason + ")";
      return;
    }
    const Node* same_host = homes.rejoined(home);
    if ((same_host != nullptr && take(same_host->id, task)) || homes.stable()) return;
    // The node may be usable again by the time that the task is to start.
    if (task.ready) {
      task.message = "the task is placed when it is due to start, because its data is on node " +
                     homes.node_name(home) + " (" + reason + ")";
      return;
    }
  }
  if (!own.empty() || !homes.has_volumes() || context_.former_homes == nullptr) return;
  const auto former = context_.former_homes->find(task.slot);
  if (former != context_.former_homes->end()) take(former->second, task);
}

void Placer::choose_own_node(const Earlier& earlier, PlacedTask& task) {
  if (service_.is_global()) {
    const std::string reason = context_.scheduler.refuses(task.node, service_, service_.spec.task);
    if (reason.empty()) return;
    task.message = "node " + context_.store.node_name(task.node) + " cannot run the task " + reason;
    return;
  }
  const bool moves = earlier.newest != nullptr && !earlier.newest->move_to.empty();
  if (!moves || !take(earlier.newest->move_to, task)) choose_home(earlier, task);
}

// The tasks do not count on the nodes yet.
Scheduler::Placed Placer::schedule(size_t count) {
  Scheduler& scheduler = context_.scheduler;
  Scheduler::Placed placed = scheduler.place(service_, service_.spec.task, count, context_.now);
  for (const NodeId& node : placed.nodes) scheduler.remove_task(node, service_, service_.spec.task);
  return placed;
}

// A ready task takes the units of the task that it succeeds only if no others are free, because the
// two can then never run together.
void Placer::assign_resources(PlacedTask& task) {
  if (service_.spec.task.reserved.generic.empty()) return;
  const auto assign = [&] { return context_.scheduler.assign(task.node, service_.spec.task); };
  std::optional<GenericResources> assigned = assign();
  if (!assigned && task.ready) {
    const SlotKey key(task.slot, service_.is_global() ? task.node : NodeId());
    assigned = context_.loads.without(earlier_[key].alive, assign);
  }
  if (assigned) {
    task.generic_resources = *std::move(assigned);
  } else {
    task.message = "waiting for generic resources on node " + context_.store.node_name(task.node);
  }
}

void Placer::settle(PlacedTask task) {
  // An older shoald would start a ready task immediately.
  const Node* node = context_.store.node(task.node);
  if (task.ready && task.message.empty() && node != nullptr &&
      node->description.state_version < kServiceUpdatesVersion) {
    task.message = "the task is placed when it is due to start, because node " +
                   context_.store.node_name(task.node) + " runs an older shoald";
  }
  if (task.message.empty()) assign_resources(task);
  if (task.message.empty()) {
    Resources reserved = service_.spec.task.reserved;
    reserved.generic = task.generic_resources;
    context_.loads.add({task.id, task.node, task.slot, context_.service, std::move(reserved),
                        task.ready ? TaskState::kReady : TaskState::kRunning});
  } else {
    leaves_pending_ = true;
    const Task* before = context_.store.task(task.id);
    if (before != nullptr && before->status.message == task.message) return;
  }
  changed_.push_back(std::move(task));
}

std::vector<PlacedTask> Placer::place(std::vector<PlacedTask> tasks) {
  // Tasks that have their own node come first, so that the others do not take their room.
  std::vector<PlacedTask> anywhere;
  for (PlacedTask& task : tasks) {
    const SlotKey key(task.slot, task.node);
    const Earlier& earlier = earlier_[key];
    task.predecessor = context_.homes.predecessor(key);
    const auto outgoing = task.ready ? std::span(earlier.alive) : std::span<const TaskId>();
    const bool in_the_way = std::ranges::any_of(outgoing, [this](const TaskId& id) {
      const NodeId& node = context_.store.task(id)->node_id;
      return !obstacle_on(node).empty() &&
             context_.loads.without({&id, 1}, [&] { return obstacle_on(node).empty(); });
    });
    const bool decided = context_.loads.without(outgoing, [&] {
      choose_own_node(earlier, task);
      if (!task.node.empty() || !task.message.empty()) return true;
      if (!in_the_way) return false;
      task.node = schedule(1).nodes.at(0);
      return true;
    });
    if (decided) {
      settle(std::move(task));
    } else {
      anywhere.push_back(std::move(task));
    }
  }
  if (anywhere.empty()) return std::move(changed_);
  const Scheduler::Placed placed = schedule(anywhere.size());
  for (size_t i = 0; i < anywhere.size(); ++i) {
    if (i < placed.nodes.size()) {
      anywhere[i].node = placed.nodes[i];
    } else {
      anywhere[i].message = placed.refusal;
    }
    settle(std::move(anywhere[i]));
  }
  return std::move(changed_);
}

}  // namespace shoal::manager
