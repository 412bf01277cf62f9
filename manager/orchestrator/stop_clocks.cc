#include "manager/orchestrator/stop_clocks.h"

#include <variant>

#include "model/node_conditions.h"
#include "model/task_conditions.h"

namespace shoal::manager {
namespace {

bool has_to_end(const Task* task) {
  return task != nullptr && !task->is_over() && (!is_wanted(*task) || is_stopping(task->status));
}

}  // namespace

void StopClocks::applied(const std::vector<Change>& changes, WallTime now) {
  for (const Change& change : changes) {
    if (const auto* task = std::get_if<Task>(&change.object)) {
      if (!change.removed && has_to_end(task)) {
        tasks_.try_emplace(task->id, Times{now, std::nullopt});
      } else {
        tasks_.erase(task->id);
      }
    }
    const auto* node = std::get_if<Node>(&change.object);
    if (node == nullptr || node->status.state != NodeState::kDown || tasks_.empty()) continue;
    for (const Task* there : store_.tasks_of_node(node->id)) {
      if (const auto found = tasks_.find(there->id); found != tasks_.end()) {
        found->second.sent.reset();
      }
    }
  }
}

void StopClocks::become_leader() {
  // A snapshot may have replaced the store.
  std::erase_if(tasks_, [this](const auto& item) { return !has_to_end(store_.task(item.first)); });
  for (auto& [id, times] : tasks_) times.sent.reset();
}

std::optional<WallTime> StopClocks::since(const Task& task, WallTime now) {
  if (!has_to_end(&task)) return std::nullopt;
  Times& times = tasks_.try_emplace(task.id, Times{now, std::nullopt}).first->second;
  if (!times.sent) times.sent = now;
  const Node* node = store_.node(task.node_id);
  return node != nullptr && cannot_stop_tasks(*node) ? times.decided : *times.sent;
}

}  // namespace shoal::manager
