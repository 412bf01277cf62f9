// Tasks: where they are put, with what addresses, and what became of them.
#include <algorithm>
#include <map>

#include "base/types/error_reason.h"
#include "manager/store/revocable.h"
#include "manager/store/store.h"
#include "model/rules/rules.h"
#include "model/task_conditions.h"

namespace shoal::manager {
namespace {

// A proposal that seemed lost may have started a successor since the leader planned this command.
Status check_keep(const Store& store, const ChangeTasks& op) {
  if (op.keep.empty()) return ok_status();
  const auto slot_of = [](const Task& task) {
    return std::pair(task.slot, task.slot == 0 ? task.node_id : NodeId());
  };
  std::map<std::pair<uint32_t, NodeId>, const Task*> kept;
  for (const TaskId& id : op.keep) {
    const Task* task = store.task(id);
    if (task == nullptr || task->service_id != op.service || !is_revocable(*task)) {
      return conflict("task " + printable(id.str()) + " can no longer be kept");
    }
    kept.emplace(slot_of(*task), task);
  }
  for (const Task* other : store.tasks_of(op.service)) {
    if (other->is_over() || !was_told_to_start(*other)) continue;
    const auto found = kept.find(slot_of(*other));
    if (found != kept.end() && other->created_at > found->second->created_at) {
      return conflict("task " + found->second->id.str() + " has a successor by now");
    }
  }
  return ok_status();
}

}  // namespace

Result<Store::Plan> Store::plan(const ChangeTasks& op, const Context& context) const {
  Plan result = SHOAL_TRY(plan(RecordSlots{op.slots}, context));
  SHOAL_TRY(check_keep(*this, op));
  const Service* found = service(op.service);
  if (op.create.empty() && op.start.empty() && op.adopt.empty() && !op.update) return result;
  if (found == nullptr)
    return not_found("no such service: " + printable(op.service.str()))
        .because(ErrorReason::kNoSuchService);
  if (found->stopped) return conflict("service \"" + found->spec.name + "\" was stopped");
  if (found->revision == op.revision) return result;
  return conflict("service \"" + found->spec.name + "\" is now at revision " +
                  std::to_string(found->revision) + " of its task spec, not " +
                  std::to_string(op.revision));
}

void Store::carry_out(const ChangeTasks& op, const Context& context, std::vector<Change>& changes) {
  const Service* found = service(op.service);
  const size_t each = found == nullptr ? 0 : found->spec.task.networks.size() + 2;
  changes.reserve(changes.size() + op.stop.size() + op.remove.size() + each * op.create.size());
  // Moved by each task; the last word on a subnet is enough for whoever is told.
  std::map<std::pair<NetworkId, Prefix>, AddressCursor> cursors;
  std::vector<Change> made;
  const auto take_made = [&] {
    for (Change& one : made) {
      commit(one);
      if (const auto* cursor = std::get_if<AddressCursor>(&one.object)) {
        cursors.insert_or_assign({cursor->network_id, cursor->subnet}, *cursor);
      } else {
        changes.push_back(std::move(one));
      }
    }
    made.clear();
  };
  const auto end = [&](const TaskId& id, TaskState desired) {
    end_task(id, desired, context, made);
    take_made();
  };
  for (const TaskId& id : op.stop) end(id, TaskState::kShutdown);
  for (const TaskId& id : op.remove) end(id, TaskState::kRemove);
  for (const TaskId& id : op.forget) {
    const Task* over = task(id);
    if (over == nullptr) continue;
    for (const Endpoint* endpoint : endpoints_of_task(id)) {
      plan_release(*endpoint, context.now, made);
    }
    made.push_back({*over, true});
    take_made();
  }
  if (found == nullptr) return;
  const auto amend = [&](const TaskId& id, const auto& edit) {
    const Task* before = task(id);
    if (before == nullptr || before->service_id != op.service) return;
    Task after = *before;
    edit(after);
    made.push_back({std::move(after), false});
    take_made();
  };
  for (const TaskId& id : op.evict) {
    amend(id, [&](Task& lost) {
      if (lost.desired != TaskState::kRunning) return;
      lost.desired = TaskState::kShutdown;
      lost.revocable = true;
      lost.version = context.index;
    });
  }
  for (const TaskId& id : op.keep) {
    amend(id, [&](Task& kept) {
      if (!is_revocable(kept)) return;
      kept.desired = TaskState::kRunning;
      kept.revocable = false;
      kept.version = context.index;
    });
  }
  for (const TaskId& id : op.start) {
    amend(id, [&](Task& ready) {
      ready.desired = std::max(ready.desired, TaskState::kRunning);
      ready.version = context.index;
    });
  }
  for (const TaskId& id : op.adopt) {
    amend(id, [&](Task& kept) {
      kept.revision = op.revision;
      kept.version = context.index;
    });
  }
  SeededRng rng(context.seed);
  for (const PlacedTask& placed : op.create) {
    place_task(*found, placed, rng, context, made);
    take_made();
  }
  for (const auto& [subnet, cursor] : cursors) changes.push_back({cursor, false});
  if (!op.update) return;
  Service after = *found;
  after.update = *op.update;
  after.version = context.index;
  made.push_back({std::move(after), false});
  take_made();
}

// What was never on a node is gone at once.
void Store::end_task(const TaskId& id, TaskState desired, const Context& context,
                     std::vector<Change>& changes) const {
  const Task* found = task(id);
  if (found == nullptr || (found->desired >= desired && !found->revocable)) return;
  if (found->status.state == TaskState::kPending) return changes.push_back({*found, true});
  Task after = *found;
  after.desired = std::max(desired, found->desired);
  after.revocable = false;
  after.version = context.index;
  changes.push_back({std::move(after), false});
}

void Store::place_task(const Service& service, const PlacedTask& placed, Rng& rng,
                       const Context& context, std::vector<Change>& changes) const {
  const Task* before = task(placed.id);
  const bool is_free = before == nullptr || (before->status.state == TaskState::kPending &&
                                             before->service_id == service.id);
  if (!is_free) return;
  Task made;
  if (before != nullptr) made = *before;
  made.id = placed.id;
  made.service_id = service.id;
  made.revision = service.revision;
  made.slot = placed.slot;
  made.attempt = placed.attempt;
  made.node_id = placed.node;
  if (before == nullptr) made.created_at = context.now;
  if (before == nullptr && placed.ready) made.desired = TaskState::kReady;
  made.version = context.index;

  const auto pending = [&](TaskReason reason, const std::string& why) {
    changes.clear();  // the addresses that it has so far
    // A task of a global service is of one node, and waits for that.
    if (!service.is_global()) made.node_id = NodeId();
    if (before != nullptr && already_says(before->status, reason, why)) return;
    made.status = {
        .state = TaskState::kPending, .at = context.now, .message = why, .reason = reason};
    changes.push_back({std::move(made), false});
  };
  const bool there = node(placed.node) != nullptr;
  if (!there && service.is_global()) return;
  if (placed.node.empty() || !placed.message.empty()) return pending(placed.reason, placed.message);
  if (!there) return pending(TaskReason::kNone, "the node it was to run on is gone");
  // The node returned while the command was in the log, so the replica needs no detour.
  const Node* home = node(placed.stands_in_for);
  if (home != nullptr && home->status.state != NodeState::kDown) {
    return pending(TaskReason::kNone, "the task is placed again, because its node has returned");
  }

  std::vector<NetworkUse> uses = service.spec.task.networks;
  if (service.has_ingress() && !ingress_.empty()) uses.push_back({ingress_, {}, {}});
  const Task* predecessor = task(placed.predecessor);
  std::vector<const Endpoint*> kept;
  if (predecessor != nullptr && predecessor->is_over()) kept = endpoints_of_task(predecessor->id);
  for (const NetworkUse& use : uses) {
    if (network(use.network)->spec.swarm_scope) continue;  // The node allocates the endpoint.
    Endpoint endpoint;
    std::array<uint8_t, 16> random;
    rng.fill(random);
    endpoint.id = EndpointId::from_random(random);
    endpoint.network_id = use.network;
    endpoint.node_id = placed.node;
    endpoint.service_id = service.id;
    endpoint.task_id = placed.id;
    endpoint.spec.name = name_of(service, made);
    endpoint.spec.driver_options = use.driver_options;
    // The MAC stays too, so that the neighbor caches of clients remain valid.
    if (const auto old = std::ranges::find(kept, use.network, &Endpoint::network_id);
        old != kept.end()) {
      endpoint.addresses = (*old)->addresses;
      endpoint.mac = (*old)->mac;
      endpoint.created_at = context.now;
      endpoint.version = context.index;
      changes.push_back({**old, true});
      changes.push_back({std::move(endpoint), false});
      continue;
    }
    const auto leased = lease(*find_state(use.network), std::move(endpoint), rng, context, changes);
    if (!leased) return pending(TaskReason::kNoAddress, leased.error().message);
  }
  made.generic_resources = placed.generic_resources;
  made.stands_in_for = placed.stands_in_for;
  made.status = {TaskState::kAssigned, context.now, {}, placed.note, 0, {}};
  changes.push_back({std::move(made), false});
}

Result<Store::Plan> Store::plan(const MoveTasks& op, const Context& context) const {
  Plan result;
  for (const TaskMove& move : op.moves) {
    const Task* found = task(move.id);
    if (found == nullptr || found->is_over() || found->desired != TaskState::kRunning) continue;
    if (found->move_to == move.to && found->stands_in_for.empty()) continue;
    if (!move.to.empty() && node(move.to) == nullptr) continue;
    Task after = *found;
    after.stands_in_for = NodeId();
    after.move_to = move.to;
    after.move_requested_at = move.to.empty() ? WallTime() : context.now;
    after.version = context.index;
    result.changes.push_back({std::move(after), false});
  }
  return result;
}

Result<Store::Plan> Store::plan(const ReportTasks& op, const Context& context) const {
  std::map<TaskId, Task> after;
  for (const TaskReport& report : op.reports) {
    const Task* found = task(report.id);
    const bool is_there =
        found != nullptr && found->node_id == op.node && found->status.state != TaskState::kPending;
    if (!is_there) continue;
    Task& task = after.emplace(report.id, *found).first->second;
    // It only ever goes on; a running one may have something new to say.
    const TaskStatus& was = task.status;
    if (task.is_over() || report.status.state < was.state || report.status == was) continue;
    const WallTime running_at = was.running_at;
    Labels volumes = was.anonymous_volumes;
    task.status = report.status;
    if (task.status.anonymous_volumes.empty()) task.status.anonymous_volumes = std::move(volumes);
    if (task.status.running_at == WallTime()) task.status.running_at = running_at;
    task.version = context.index;
  }
  Plan result;
  result.changes.reserve(after.size());
  for (auto& [id, task] : after) {
    if (task == *this->task(id)) continue;
    if (task.is_over() && std::ranges::count(op.keep_addresses, id) == 0) {
      for (const Endpoint* endpoint : endpoints_of_task(id)) {
        plan_release(*endpoint, context.now, result.changes);
      }
    }
    result.changes.push_back({std::move(task), false});
  }
  return result;
}

}  // namespace shoal::manager
