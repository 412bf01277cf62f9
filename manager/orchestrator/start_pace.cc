#include "manager/orchestrator/start_pace.h"

#include <algorithm>
#include <utility>

#include "model/node_conditions.h"

namespace shoal::manager {

void StartPace::clear() {
  starting_.clear();
  by_node_.clear();
}

void StartPace::add(const TaskId& id, const NodeId& node, WallTime since) {
  if (starting_.try_emplace(id, node, since).second) by_node_[node].emplace(since, id);
}

void StartPace::remove(const TaskId& id) {
  const auto entry = starting_.extract(id);
  if (entry.empty()) return;
  const auto& [node, since] = entry.mapped();
  by_node_[node].erase({since, id});
  if (by_node_[node].empty()) by_node_.erase(node);
}

// The wait for a health check is no work for the node, so a task counts only until it is starting.
void StartPace::recount(const TaskId& id) {
  const Task* task = store_.task(id);
  if (task == nullptr || task->desired != TaskState::kRunning ||
      task->status.state == TaskState::kPending || task->status.state >= TaskState::kStarting) {
    return remove(id);
  }
  add(id, task->node_id, task->status.at);
}

bool StartPace::is_busy(const NodeId& node, WallTime now) {
  const auto found = by_node_.find(node);
  if (found == by_node_.end()) return false;
  constexpr int64_t kNanoCpus = 1'000'000'000;
  const auto cpus = static_cast<size_t>(store_.node(node)->description.nano_cpus / kNanoCpus);
  const size_t limit = std::clamp(cpus * kStartsPerCpu, kMinStarts, kMaxStarts);
  if (found->second.size() < limit) return false;
  const auto oldest_of_newest = std::prev(found->second.end(), static_cast<std::ptrdiff_t>(limit));
  return oldest_of_newest->first + kSlowStart > now;
}

size_t StartPace::spare_limit(const std::set<NodeId>& held) const {
  size_t tasks = 0;
  for (const NodeId& node : held) tasks += loads_.count_on(node);
  return std::max(kMinSpareTasks, kSpareFactor * tasks / std::max<size_t>(held.size(), 1));
}

bool StartPace::admit(const ServicePlan& plan, const std::set<NodeId>& held, WallTime now,
                      std::vector<PlacedTask>& placed) {
  const size_t limit = plan.extra_slots.empty() ? 0 : spare_limit(held);
  const auto has_to_wait = [&](const PlacedTask& task) {
    const bool extra = plan.extra_slots.contains(task.slot);
    if (task.node.empty() || !task.message.empty()) return extra;
    if (extra && (loads_.count_on(task.node) > limit || is_impaired(*store_.node(task.node)))) {
      return true;
    }
    return !task.ready && plan.lost_slots.contains(task.slot) && is_busy(task.node, now);
  };
  const size_t count = placed.size();
  std::vector<PlacedTask> admitted;
  for (PlacedTask& task : placed) {
    if (has_to_wait(task)) {
      loads_.remove(task.id);
      continue;
    }
    if (!task.ready && task.message.empty()) add(task.id, task.node, now);
    admitted.push_back(std::move(task));
  }
  placed = std::move(admitted);
  return placed.size() != count;
}

}  // namespace shoal::manager
