#include "manager/orchestrator/stop_clocks.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "model/node_conditions.h"
#include "model/task_conditions.h"

namespace shoal::manager {

bool StopClocks::has_to_end(const Task* task) {
  return task != nullptr && !task->is_over() && (!is_wanted(*task) || is_stopping(task->status));
}

void StopClocks::applied(const std::vector<Change>& changes, WallTime now) {
  const auto follow = [this, now](const Node* node, Times& times) {
    const bool answers = node != nullptr && node->status.state != NodeState::kDown;
    times.sent = answers ? std::optional(times.sent.value_or(time_.read(now))) : std::nullopt;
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
  paused_at_.reset();
  // A snapshot may have replaced the store.
  std::erase_if(tasks_, [this](const auto& item) { return !has_to_end(store_.task(item.first)); });
}

void StopClocks::pause(const std::function<bool(const Task&)>& is_queued, WallTime now) {
  const Duration reading = time_.read(now);
  const Duration step = reading - std::exchange(paused_at_, reading).value_or(reading);
  if (!is_queued) return;
  for (auto& [id, times] : tasks_) {
    const Task* const task = times.overdue ? nullptr : store_.task(id);
    if (task == nullptr || !times.sent || !is_queued(*task)) continue;
    times.sent = std::min(*times.sent + step, reading);
  }
}

WallTime StopClocks::deadline(const Task& task, Duration wait, WallTime now) {
  Times& times = tasks_.try_emplace(task.id, Times{now, std::nullopt}).first->second;
  if (!times.sent) times.sent = time_.read(now);
  const Node* node = store_.node(task.node_id);
  if (node != nullptr && cannot_stop_tasks(*node)) return times.decided + wait;
  const WallTime end = time_.time_of(*times.sent + wait, now);
  times.overdue = end <= now;
  return end;
}

}  // namespace shoal::manager
