#include "manager/orchestrator/stop_clocks.h"

#include <variant>

#include "model/node_conditions.h"
#include "model/task_conditions.h"

namespace shoal::manager {

bool StopClocks::has_to_end(const Task* task) {
  return task != nullptr && !task->is_over() && (!is_wanted(*task) || is_stopping(task->status));
}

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
}

WallTime StopClocks::deadline(const Task& task, Duration wait, WallTime now) {
  Times& times = tasks_.try_emplace(task.id, Times{now, std::nullopt}).first->second;
  if (!times.sent) times.sent = now;
  const Node* node = store_.node(task.node_id);
  if (node != nullptr && cannot_stop_tasks(*node)) return times.decided + wait;
  return gaps_.end_of_wait(*times.sent, wait, now);
}

}  // namespace shoal::manager
