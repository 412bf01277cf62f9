#include "manager/orchestrator/placer.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "base/types/format.h"
#include "manager/orchestrator/kept_layers.h"
#include "manager/orchestrator/service_warnings.h"
#include "manager/store/cluster_version.h"
#include "model/copy_orders.h"
#include "model/health_report.h"
#include "model/node_conditions.h"
#include "model/released_sentences.h"
#include "model/task_conditions.h"

namespace shoal::manager {

namespace {

// The scheduler compares each candidate with every avoided node.
constexpr size_t kMaxAvoidedNodes = 8;
// As in Docker, a container that has ended with its host has this exit code.
constexpr int32_t kRebootExitCode = 255;

}  // namespace

bool lacks_address(const Task& task) {
  return is_pending(task) && task.status.reason == TaskReason::kNoAddress;
}

std::string reason_to_wait(const Task& pending) {
  return lacks_address(pending) ? "no free address" : pending.status.message;
}

Placer::Placer(Context context) : context_(std::move(context)), service_(*context_.service) {
  const bool keeps = keeps_layers(service_);
  for (const Task* task : context_.tasks) {
    if (is_pending(*task)) continue;
    Earlier& earlier = earlier_[key_of(service_, *task)];
    if (keeps) earlier.tasks.push_back(task);
    if (!task->is_over()) earlier.alive.push_back(task->id);
    if (context_.loads.is_to_run(task->id)) earlier.old = task;
    if (!task->is_over() && task->desired == TaskState::kReady) earlier.has_ready = true;
    if (task->desired == TaskState::kRemove) continue;
    if (earlier.newest == nullptr || is_older(*earlier.newest, *task)) earlier.newest = task;
    const TaskState state = task->status.state;
    const bool failed = state == TaskState::kFailed || state == TaskState::kRejected;
    if (failed && task->revision == service_.revision) earlier.failed.push_back(task);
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
  for (const Home& home : homes.of(task.slot)) {
    if (home.released && !homes.waits()) continue;
    if (take(home.node, task)) return;
    const std::string reason = obstacle_on(home.node);
    if (homes.waits() && !home.released) {
      const HealthWarning warning = waiting_slot_warning(context_.store, homes, home, reason);
      task.reason = TaskReason::kSlotWaits;
      task.message = warning.text();
      if (warnings_.size() >= kMaxSlotsInWarning) return;
      const std::string name = service_.spec.name + "." + std::to_string(task.slot);
      warnings_.push_back({warning.code, "task " + name + ": " + warning.cause, warning.remedy});
      return;
    }
    const auto is_free = [&] { return obstacle_on(home.node).empty(); };
    if (!task.ready && !homes.waits() && context_.loads.without(earlier.alive, is_free)) {
      task.message = "waiting for the previous task to stop, because the slot's data is on node " +
                     homes.node_name(home) + " (" + reason + ")";
      return;
    }
    // A hang usually passes, and a task that left would start with an empty volume.
    const Node* node = context_.store.node(home.node);
    const auto only_hangs = [&] {
      return context_.scheduler.only_hangs(home.node, service_, service_.spec.task);
    };
    if (!homes.waits() && node != nullptr && is_hung(*node) &&
        context_.loads.without(earlier.alive, only_hangs)) {
      task.reason = TaskReason::kHomeHung;
      task.message = "waiting for node " + homes.node_name(home) + " (" + node->status.message +
                     "), which has the slot's data: repair the node, or drain the node to start "
                     "without the data";
      return;
    }
    const Node* same_host = homes.rejoined(home);
    if ((same_host != nullptr && take(same_host->id, task)) || homes.waits()) return;
    // The node may be usable again by the time that the task is to start. The successor of a
    // running task cannot wait, because that task stops only when the successor is prepared.
    if (task.ready && earlier.old == nullptr) {
      task.message = "the task is placed when it is due to start, because its data is on node " +
                     homes.node_name(home) + " (" + reason + ")";
      return;
    }
  }
}

bool Placer::follow_writers(const Earlier& earlier, PlacedTask& task) {
  const SlotHomes& homes = context_.homes;
  const std::span<const Task* const> writers = homes.writers(task.slot);
  if (std::ranges::any_of(writers, [&](const Task* each) { return homes.is_in_doubt(*each); })) {
    choose_home(earlier, task);
    return true;
  }
  // A ready task starts only when the writers have ended.
  if (writers.empty() || task.ready) return false;
  const Task& oldest = *writers.back();
  if (take(oldest.node_id, task)) return true;
  task.message = "waiting for task " + oldest.id.str() + " to stop on node " +
                 context_.store.node_name(oldest.node_id) + ", because it writes to shared storage";
  return true;
}

// The volumes are new, so the node should also suit the other services that mount them.
void Placer::choose_first_user(const Earlier& earlier, const CopySearch& found, PlacedTask& task) {
  std::array avoided{avoided_by(earlier, task)};
  const auto outdated =
      std::span(found.outdated).first(std::min(found.outdated.size(), kMaxAvoidedNodes));
  avoided[0].insert(avoided[0].end(), outdated.begin(), outdated.end());
  Scheduler::Placed placed;
  if (!found.constraints.empty()) {
    TaskSpec common = service_.spec.task;
    std::ranges::copy(found.constraints, std::back_inserter(common.placement.constraints));
    placed = context_.scheduler.place(service_, common, 1, context_.now, avoided);
    for (const NodeId& node : placed.nodes) context_.scheduler.remove_task(node, service_, common);
  }
  if (placed.nodes.empty()) placed = schedule(avoided);
  if (!placed.nodes.empty()) task.node = placed.nodes.front();
  task.message = std::move(placed.refusal);
}

void Placer::choose_by_copies(const Earlier& earlier, PlacedTask& task) {
  const CopySearch found = context_.finder.search(service_, task.slot);
  if (found.nodes.empty()) choose_first_user(earlier, found, task);
  for (const auto& [node, name] : found.nodes) {
    if (found.ambiguous || take(node, task)) break;
  }
  if (!task.node.empty()) return context_.finder.note_proposed(service_.id, task.slot, task.node);
  if (found.nodes.empty()) return;
  const HealthWarning warning = waiting_copy_warning(context_.store, service_, task.slot, found,
                                                     obstacle_on(found.nodes.begin()->first));
  task.reason = TaskReason::kSlotWaits;
  // Long hostnames can make the text too long for a task's message.
  task.message = warning.text().size() <= kMaxWarningText
                     ? warning.text()
                     : format("slot waits for node {}: see the warnings of `shoal status`",
                              context_.store.node_name(found.nodes.begin()->first));
  if (warnings_.size() >= kMaxSlotsInWarning) return;
  warnings_.push_back({warning.code,
                       format("task {}.{}: {}", service_.spec.name, task.slot, warning.cause),
                       warning.remedy});
}

void Placer::choose_upgraded_node(const Earlier& earlier, PlacedTask& task) {
  const auto has_data = [](const Home& home) { return !home.volume.empty(); };
  if (!context_.homes.waits() || std::ranges::none_of(context_.homes.of(task.slot), has_data) ||
      cluster_version(context_.store) >= std::to_underlying(ClusterVersion::k0_7)) {
    return;
  }
  TaskSpec spec = service_.spec.task;
  for (const Node* node : context_.store.nodes()) {
    if (!ignores_copy_orders(*node)) continue;
    spec.placement.constraints.push_back("node.id!=" + node->id.str());
  }
  if (spec == service_.spec.task) return;
  Scheduler& scheduler = context_.scheduler;
  const std::array avoided{avoided_by(earlier, task)};
  const Scheduler::Placed placed = scheduler.place(service_, spec, 1, context_.now, avoided);
  if (!placed.nodes.empty()) {
    task.node = placed.nodes.front();
    scheduler.remove_task(task.node, service_, spec);
  } else if (scheduler.has_room(service_, service_.spec.task, context_.now)) {
    task.message =
        "the slot is to start empty, which a node with Shoal 0.6.0 cannot ensure: upgrade a node "
        "that can run the service";
  }
}

void Placer::choose_own_node(const Earlier& earlier, PlacedTask& task) {
  if (service_.is_global()) {
    const std::string reason = context_.scheduler.refuses(task.node, service_, service_.spec.task);
    if (reason.empty()) return;
    task.message = "node " + context_.store.node_name(task.node) + " cannot run the task " + reason;
    return;
  }
  if (follow_writers(earlier, task)) return;
  const Task* moved = earlier.previous();
  const bool moves = moved != nullptr && !moved->move_to.empty();
  if (!moves || !take(moved->move_to, task)) choose_home(earlier, task);
  const bool is_open = task.node.empty() && task.message.empty();
  if (!is_open) return;
  if (!context_.homes.of(task.slot).empty()) return choose_upgraded_node(earlier, task);
  if (context_.finder.searches(service_.id)) return choose_by_copies(earlier, task);
  const Task* const holder = layer_to_return_to(service_, earlier.tasks);
  if (holder == nullptr || earlier.old != nullptr) return;
  const Node* const node = context_.store.node(holder->node_id);
  if (node != nullptr && !is_impaired(*node)) take(node->id, task);
}

NodeId Placer::absent_node(const Earlier& earlier) const {
  const Task* previous = earlier.previous();
  if (previous == nullptr || !context_.marks_stand_ins) return {};
  // An extra task that ended before its original is the newest task, but the replica never left.
  if (previous->is_over() || !is_wanted(*previous)) {
    const auto original = std::ranges::find_if(earlier.alive, [&](const TaskId& id) {
      const Task& task = *context_.store.task(id);
      return task.node_id == previous->stands_in_for &&
             (is_wanted(task) || task.version > previous->version);
    });
    if (original != earlier.alive.end()) previous = context_.store.task(*original);
  }
  const Node* home = context_.store.node(previous->stands_in_for);
  if (home != nullptr && home->status.state == NodeState::kDown) return home->id;
  const Node* node = context_.store.node(previous->node_id);
  return node != nullptr && is_held(*node) ? node->id : NodeId();
}

// A node starts no task while an earlier one of its slot is still stopping there.
Scheduler::Avoided Placer::avoided_by(const Earlier& earlier, const PlacedTask& task) const {
  Scheduler::Avoided nodes = failed_on(earlier);
  const Task* const last = earlier.newest;
  if (last != nullptr && last->is_over() && last->status.reason == TaskReason::kUnseen) {
    nodes.push_back(last->node_id);  // Its session does not answer.
  }
  for (const TaskId& id : earlier.alive) {
    const Task& other = *context_.store.task(id);
    if (!task.ready && other.status.state >= TaskState::kStarting &&
        !context_.loads.is_to_run(id)) {
      nodes.push_back(other.node_id);
    }
  }
  return nodes;
}

Scheduler::Avoided Placer::failed_on(const Earlier& earlier) const {
  std::vector<const Task*> failed = earlier.failed;
  // A single failure after a long run or by a reboot says nothing about the node, and a move would
  // spoil the spread for good. A slot with limited attempts cannot afford to find out.
  if (failed.size() == 1 && service_.spec.task.restart.most_attempts == 0) {
    const TaskStatus& status = failed.front()->status;
    const bool ran = status.running_at != WallTime();
    if (ran && status.at - status.running_at >= Scheduler::kFailuresWithin) return {};
    if (ran && status.exit_code == kRebootExitCode) return {};
  }
  std::erase_if(failed, [&](const Task* task) {
    return task != earlier.newest && task->status.at + Scheduler::kFailuresWithin < context_.now;
  });
  std::ranges::sort(failed, [](const Task* a, const Task* b) { return is_older(*a, *b); });
  Scheduler::Avoided nodes;
  for (const Task* task : std::span(failed).last(std::min(failed.size(), kMaxAvoidedNodes))) {
    nodes.push_back(task->node_id);
  }
  return nodes;
}

// The tasks do not count on the nodes yet.
Scheduler::Placed Placer::schedule(std::span<const Scheduler::Avoided> tasks) {
  Scheduler& scheduler = context_.scheduler;
  Scheduler::Placed placed =
      scheduler.place(service_, service_.spec.task, tasks.size(), context_.now, tasks);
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
  if (task.message.empty()) assign_resources(task);
  if (task.message.empty()) {
    Resources reserved = service_.spec.task.reserved;
    reserved.generic = task.generic_resources;
    context_.loads.add({task.id, task.node, task.slot, context_.service, std::move(reserved),
                        task.ready ? TaskState::kReady : TaskState::kRunning});
  } else {
    if (task.reason == TaskReason::kNone) {
      // The store gives such a task the reason that its message implies.
      task.reason = released_reason(TaskState::kPending, task.message);
    }
    const Task* before = context_.store.task(task.id);
    if (before != nullptr && already_says(before->status, task.reason, task.message)) return;
  }
  changed_.push_back(std::move(task));
}

std::vector<PlacedTask> Placer::place(std::vector<PlacedTask> tasks) {
  for (const PlacedTask& task : tasks) {
    if (task.ready) earlier_[{task.slot, task.node}].has_ready = true;
  }
  // The spread must not count the tasks that stop once their successors are prepared.
  const auto count_old_tasks_as = [this](TaskState desired) {
    for (const auto& [key, earlier] : earlier_) {
      if (earlier.old != nullptr && earlier.has_ready) {
        context_.loads.set_desired(earlier.old->id, desired);
      }
    }
  };
  count_old_tasks_as(TaskState::kShutdown);
  std::vector<PlacedTask> placed = place_all(std::move(tasks));
  count_old_tasks_as(TaskState::kRunning);
  return placed;
}

std::vector<PlacedTask> Placer::place_all(std::vector<PlacedTask> tasks) {
  // Tasks that have their own node come first, so that the others do not take their room.
  std::vector<PlacedTask> anywhere;
  std::vector<Scheduler::Avoided> avoided;
  for (PlacedTask& task : tasks) {
    const SlotKey key(task.slot, task.node);
    const Earlier& earlier = earlier_[key];
    task.predecessor = context_.homes.predecessor(key);
    task.stands_in_for = absent_node(earlier);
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
      task.node = schedule(std::array{avoided_by(earlier, task)}).nodes.at(0);
      return true;
    });
    if (decided) {
      settle(std::move(task));
    } else {
      avoided.push_back(avoided_by(earlier, task));
      anywhere.push_back(std::move(task));
    }
  }
  if (anywhere.empty()) return std::move(changed_);
  const Scheduler::Placed placed = schedule(avoided);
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
