#include "manager/orchestrator/stop_clocks.h"

#include <algorithm>
#include <map>
#include <variant>

#include "model/node_conditions.h"
#include "model/task_conditions.h"

namespace shoal::manager {
namespace {

bool has_to_end(const Task* task) {
  return task != nullptr && !task->is_over() && (!is_wanted(*task) || is_stopping(task->status));
}

// Returns for each slot when its newest task that was to run was created.
std::map<uint32_t, WallTime> latest_starts(const Store& store, const ServiceId& service) {
  std::map<uint32_t, WallTime> out;
  for (const Task* task : store.tasks_of(service)) {
    if (task->desired != TaskState::kRunning && task->status.running_at == WallTime()) continue;
    out[task->slot] = std::max(out[task->slot], task->created_at);
  }
  return out;
}

}  // namespace

void StopClocks::applied(const std::vector<Change>& changes, WallTime now) {
  const auto follow = [now](const Node* node, Times& times) {
    const bool answers = node != nullptr && node->status.state != NodeState::kDown;
    times.sent = answers ? std::optional(times.sent.value_or(now)) : std::nullopt;
  };
  for (const Change& change : changes) {
    if (const auto* task = std::get_if<Task>(&change.object)) {
      if (!change.removed && has_to_end(task)) {
        Times& times = tasks_.try_emplace(task->id, Times{now, std::nullopt}).first->second;
        follow(store_.node(task->node_id), times);
      } else {
        tasks_.erase(task->id);
      }
    }
    const auto* node = std::get_if<Node>(&change.object);
    if (node == nullptr || tasks_.empty()) continue;
    for (const Task* there : store_.tasks_of_node(node->id)) {
      if (const auto found = tasks_.find(there->id); found != tasks_.end()) {
        follow(node, found->second);
      }
    }
  }
}

void StopClocks::become_leader() {
  // A snapshot may have replaced the store.
  std::erase_if(tasks_, [this](const auto& item) { return !has_to_end(store_.task(item.first)); });
  std::map<ServiceId, std::map<uint32_t, WallTime>> starts;
  for (auto& [id, times] : tasks_) {
    const Task& task = *store_.task(id);
    const auto [known, fresh] = starts.try_emplace(task.service_id);
    if (fresh) known->second = latest_starts(store_, task.service_id);
    // Waiting again would withdraw a successor that an earlier leader has started.
    if (known->second[task.slot] <= task.created_at) times.sent.reset();
  }
}

std::optional<WallTime> StopClocks::since(const Task& task, WallTime now) {
  if (!has_to_end(&task)) return std::nullopt;
  Times& times = tasks_.try_emplace(task.id, Times{now, std::nullopt}).first->second;
  if (!times.sent) times.sent = now;
  const Node* node = store_.node(task.node_id);
  return node != nullptr && cannot_stop_tasks(*node) ? times.decided : *times.sent;
}

}  // namespace shoal::manager
