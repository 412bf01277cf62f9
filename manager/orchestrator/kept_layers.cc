#include "manager/orchestrator/kept_layers.h"

#include <algorithm>

#include "manager/orchestrator/slot_history.h"
#include "manager/orchestrator/slots.h"
#include "model/project_services.h"

namespace shoal::manager {
namespace {

// A task of a node that has rebooted counts as failed even if it never started, so the newest
// holder need not have the files.
constexpr size_t kMaxLayerHolders = 8;

// Each run of a job has a revision of its own.
bool have_same_settings(const Service& service, uint64_t one, uint64_t other) {
  if (one == other || !service.is_job()) return one == other;
  const TaskSpec* const first = service.task_of(one);
  const TaskSpec* const second = service.task_of(other);
  return first != nullptr && second != nullptr && *first == *second;
}

std::vector<const Task*> slot_timeline(std::span<const Task* const> tasks) {
  std::vector<const Task*> ordered(tasks.begin(), tasks.end());
  std::erase_if(ordered, [](const Task* task) { return task->desired == TaskState::kRemove; });
  std::ranges::sort(ordered, [](const Task* a, const Task* b) { return is_older(*a, *b); });
  return ordered;
}

// A start-first update or move whose new task fails leaves the old task running.
bool has_outlasted(const Task& old, const Task& newer, uint64_t revision) {
  return old.revision == revision && newer.is_over() && old.version > newer.version &&
         (newer.revision != revision || is_wanted(old));
}

bool has_failed_quickly(const Task& task) {
  const TaskStatus& status = task.status;
  const bool failed = status.state == TaskState::kFailed || status.state == TaskState::kRejected;
  return failed && (status.running_at == WallTime() ||
                    status.at - status.running_at < std::chrono::seconds(10));
}

}  // namespace

// A service that 0.6.0 has deployed lacks the label. Each run of a schedule starts afresh.
bool keeps_layers(const Service& service) {
  return is_of_project(service.spec.labels) && service.spec.labels.contains(kServerLabel) &&
         !service.schedule;
}

std::vector<const Task*> layer_holders(const Service& service, std::span<const Task* const> tasks,
                                       uint64_t revision) {
  if (!keeps_layers(service)) return {};
  std::vector<const Task*> holders;
  for (const Task* task : slot_timeline(tasks)) {
    if (task->status.container.empty()) continue;
    const Task* const last = holders.empty() ? nullptr : holders.back();
    if (last == nullptr || last->node_id != task->node_id ||
        !have_same_settings(service, last->revision, task->revision)) {
      if (!may_have_run(*task, false)) continue;
      if (last != nullptr && has_outlasted(*last, *task, revision)) continue;
      holders.clear();  // Their files are outdated now.
    } else if (!may_have_run(*last, false)) {
      holders.pop_back();  // A start that fails normally returns the files.
    }
    holders.push_back(task);
  }
  if (holders.empty() || !have_same_settings(service, holders.back()->revision, revision))
    return {};
  std::ranges::reverse(holders);
  holders.resize(std::min(holders.size(), kMaxLayerHolders));
  return holders;
}

bool must_keep_layer(std::span<const Task* const> holders, const Task& task) {
  const auto is_first = [&](const auto& test) {
    const auto found = std::ranges::find_if(holders, test);
    return found != holders.end() && *found == &task;
  };
  return is_first([](const Task* each) { return may_have_run(*each, false); }) ||
         is_first([](const Task* each) { return each->status.running_at != WallTime(); });
}

const Task* layer_to_return_to(const Service& service, std::span<const Task* const> tasks) {
  const std::vector<const Task*> holders = layer_holders(service, tasks, service.revision);
  std::vector<const Task*> ended = holders.empty() ? holders : slot_timeline(tasks);
  std::erase_if(ended, [](const Task* task) { return !task->is_over(); });
  // A holder that has not ended may be stuck on its node.
  if (ended.empty() || !holders.front()->is_over()) return nullptr;
  const Task& last = *ended.back();
  if (is_given_up(last.status) || last.status.reason == TaskReason::kUnseen) return nullptr;
  // A short history may lack the task before the last one.
  const bool repeats = ended.size() == 1 || has_failed_quickly(*ended[ended.size() - 2]);
  return last.attempt != 0 && repeats && has_failed_quickly(last) ? nullptr : holders.front();
}

std::vector<std::string> earlier_containers(const Store& store, const Service& service,
                                            const Task& task) {
  if (!keeps_layers(service) || !is_wanted(task) || task.status.state >= TaskState::kRunning) {
    return {};
  }
  std::vector<const Task*> others = store.tasks_of(service.id);
  std::erase_if(others, [&](const Task* other) {
    return other->id == task.id || key_of(service, *other) != key_of(service, task);
  });
  std::vector<std::string> ids;
  for (const Task* holder : layer_holders(service, others, task.revision)) {
    if (holder->node_id == task.node_id) ids.push_back(holder->status.container);
  }
  return ids;
}

}  // namespace shoal::manager
