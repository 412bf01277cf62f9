#include "manager/orchestrator/restart_policy.h"

#include <algorithm>
#include <chrono>
#include <iterator>

#include "base/types/backoff.h"
#include "model/project_services.h"

namespace shoal::manager {
namespace {

// A task that ends this long after a rollback was not stopped by the update before that rollback.
// Draining connections takes a minute at most, which leaves the rest for the stop grace period.
constexpr Duration kMaxStopTime = std::chrono::minutes(10);

constexpr Backoff kRejectionBackoff(std::chrono::milliseconds(250), std::chrono::seconds(30));

// A rejected task never started, but it took addresses and log entries. Once the slot's whole
// history is rejections, and so the scheduler has had its chance to try another node, the delay
// doubles each time. A limit on attempts already bounds the retries.
Duration restart_delay(const Restart& policy, const Slot& slot, const Task& last) {
  const size_t count = slot.over.size();
  if (policy.most_attempts != 0 || count < kTaskHistory) return policy.delay;
  const auto was_rejected = [&](const Task* task) {
    return task->status.state == TaskState::kRejected && task->revision == last.revision;
  };
  if (!std::ranges::all_of(std::span(slot.over).last(kTaskHistory), was_rejected)) {
    return policy.delay;
  }
  const Task& before = *slot.over[count - 2];
  return std::max(policy.delay, kRejectionBackoff.after(last.created_at - before.status.at));
}

// Docker delays a restart noticeably only if the container has run for less than 10 seconds.
bool restarts_promptly(const Service& service, const TaskStatus& ended) {
  const auto label = service.spec.labels.find(kPromptRestartLabel);
  return label != service.spec.labels.end() && label->second == "true" &&
         ended.running_at != WallTime() && ended.at - ended.running_at >= std::chrono::seconds(10);
}

Duration delay_after(const Service& service, const Slot& slot, const Task& last) {
  if (restarts_promptly(service, last.status)) return {};
  return restart_delay(service.spec.task.restart, slot, last);
}

// A task that never ran was started no later than it ended.
WallTime earliest_restart(const Task& ended) {
  const TaskStatus& status = ended.status;
  const bool ran = status.running_at != WallTime();
  return (ran ? std::max(status.running_at, ended.created_at) : status.at) + kMinRestartInterval;
}

// Returns when the successor of a task that its node gave up may start.
WallTime after_giving_up(const Restart& policy, const Slot& slot, const Task& last) {
  WallTime at = last.created_at + kMinRestartInterval;
  const auto own = std::ranges::find(slot.over.rbegin(), slot.over.rend(), &last);
  for (auto each = std::next(own); each != slot.over.rend(); ++each) {
    const Task& before = **each;
    if (!is_given_up(before.status)) {
      // A ready task was waiting for the delay after this task's exit, and its successor does too.
      const bool delayed = last.desired == TaskState::kReady && is_wanted(before) &&
                           before.revision == last.revision;
      return delayed ? std::max(at, before.status.at + policy.delay) : at;
    }
    // One node keeps giving up the slot's tasks, or several exhausted nodes take turns.
    if (each != std::next(own) || before.node_id == last.node_id) {
      const Duration waited = last.created_at - (*std::next(own))->status.at;
      at = std::max(at, last.status.at + kRejectionBackoff.after(waited));
    }
  }
  return at;
}

// Returns the task whose end left the slot empty. That is the newest task, unless an older task
// outlived it, as happens when a start-first update is rolled back.
const Task* last_to_end(const Service& service, const Slot& slot) {
  const Task* found = slot.last;
  if (found == nullptr) return nullptr;
  if (found->revision == service.revision) {
    // Start-first keeps the old task if its successor fails. That task may exit afterwards, or a
    // later update may stop it.
    const bool resumed = found->status.at <= service.update.started_at;
    for (const Task* task : slot.tasks) {
      const bool outlived = found->is_over() && task->version > found->version;
      const bool updated = resumed && task->revision != service.revision;
      if (outlived && (is_wanted(*task) || updated)) found = task;
    }
    return found;
  }
  for (const Task* task : slot.tasks) {
    if (task->revision != service.revision) continue;
    const bool alive = is_wanted(*task) && !task->is_over();
    if (alive || task->version > slot.last->version) found = task;
  }
  return found;
}

// An update stops only tasks of other revisions. A rollback can make such a revision current again.
bool was_stopped_by_update(const Service& service, const Slot& slot, const Task& task) {
  if (is_wanted(task) || task.created_at >= service.updated_at) return false;
  if (service.update.state == UpdateState::kRollingBack) return true;
  // The successor remains as evidence after a later change of the spec has replaced `previous`.
  const bool had_successor = std::ranges::any_of(slot.tasks, [&task](const Task* other) {
    return other->revision != task.revision && is_older(task, *other);
  });
  const bool restored = had_successor || service.update.state == UpdateState::kRolledBack ||
                        (service.previous && service.previous->task != service.spec.task);
  return restored && !slot.evicted.contains(&task) &&
         task.status.at < service.updated_at + kMaxStopTime;
}

// A task that a stop has caught may end only after the service was started again.
bool ended_before_start(const Service& service, const Task& task) {
  if (task.created_at >= service.started_at) return false;
  return !is_wanted(task) || (task.is_over() && task.status.at <= service.started_at);
}

// swarmkit dates a restart at the failure that caused it, which is before the restart delay.
// A ready task is created at that time. After a rejection, the next task is created only later.
bool restarted_within_window(const Restart& policy, const Slot& slot, const Task& task,
                             WallTime until) {
  const bool late = !slot.prepares || task.status.state == TaskState::kRejected;
  return until - task.created_at < policy.window - (late ? policy.delay : Duration());
}

uint32_t count_restarts(const Service& service, const Slot& slot, const Task& last, WallTime now) {
  const Restart& policy = service.spec.task.restart;
  if (policy.window == Duration()) return last.attempt;
  const WallTime end = last.is_over() ? last.status.at : now;
  uint32_t restarts = 0;
  uint32_t previous = 0;
  for (const Task* task : slot.tasks) {
    const uint32_t attempt = task->revision == service.revision ? task->attempt : 0;
    if (attempt == 0) restarts = 0;
    if (attempt != 0 && attempt != previous && restarted_within_window(policy, slot, *task, end)) {
      ++restarts;
    }
    previous = attempt;
  }
  return restarts;
}

// The default policy would repeat a failed run until the next one is due, perhaps for a year.
bool has_used_default_retries(const Service& service, const Task& last) {
  constexpr uint32_t kScheduledRetries = 6;  // the default backoffLimit of Kubernetes
  const Restart& policy = service.spec.task.restart;
  return service.schedule && policy.condition == RestartCondition::kAny &&
         policy.most_attempts == 0 && last.attempt >= kScheduledRetries;
}

}  // namespace

bool may_restart(const Service& service, const Task& task) {
  if (service.spec.task.restart.condition != RestartCondition::kNone) return true;
  return service.spec.labels.contains(kResumeLabel) &&
         is_resumed(task.status.state, task.status.reason, task.attempt);
}

bool resumes_in_vain(const Service& service, const Slot& slot) {
  const size_t count = slot.tasks.size();
  if (count < 2 || slot.tasks.back() != slot.fresh || slot.fresh->attempt == 0) return false;
  const Task& before = *slot.tasks[count - 2];
  return before.is_over() && before.revision == service.revision && !may_restart(service, before);
}

std::optional<NextStart> next_start(const Service& service, const Slot& slot, WallTime now) {
  const Task* last = last_to_end(service, slot);
  if (last == nullptr || ended_before_start(service, *last)) return NextStart();
  // Neither a rebalance nor the move of a task that never started is a restart.
  const bool rebalanced = !last->move_to.empty() && !is_wanted(*last);
  if ((last == slot.unaccepted || rebalanced) && last->revision == service.revision) {
    return NextStart{WallTime(), last->attempt};
  }
  const Restart& policy = service.spec.task.restart;
  const bool exited = is_wanted(*last) && last->is_over();
  if (exited && is_given_up(last->status)) {
    if (last->revision != service.revision) return NextStart();
    return NextStart{after_giving_up(policy, slot, *last), last->attempt};
  }
  const auto after = [&](Duration delay) {
    return exited ? std::max(last->status.at + delay, earliest_restart(*last)) : WallTime();
  };
  if (last->revision != service.revision || was_stopped_by_update(service, slot, *last)) {
    // An update may be the fix, so it does not wait for the restart delay.
    const bool updates = is_under_way(service.update) || last->status.at <= service.updated_at;
    return NextStart{updates ? WallTime() : after(policy.delay), 0};
  }
  if (!may_restart(service, *last)) return std::nullopt;
  if (policy.condition == RestartCondition::kNone) {
    return NextStart{after(delay_after(service, slot, *last)), last->attempt + 1};
  }
  if (service.spec.labels.contains(kResumeLabel) &&
      was_interrupted(last->status.state, last->status.reason)) {
    return NextStart{after(delay_after(service, slot, *last)), last->attempt};
  }
  const bool on_failure = policy.condition == RestartCondition::kOnFailure || service.is_job();
  if (on_failure && last->status.state == TaskState::kComplete) return std::nullopt;
  if (has_used_default_retries(service, *last)) return std::nullopt;
  if (policy.most_attempts != 0 &&
      count_restarts(service, slot, *last, now) >= policy.most_attempts) {
    return std::nullopt;
  }
  // A global service that returns to a node uses up no attempt.
  const bool counts = exited || !service.is_global();
  return NextStart{after(delay_after(service, slot, *last)),
                   counts ? last->attempt + 1 : last->attempt};
}

bool is_in_restart_window(const Service& service, const Slot& slot, const Task& task) {
  const Restart& policy = service.spec.task.restart;
  return policy.window != Duration() && task.revision == service.revision && task.attempt != 0 &&
         slot.last->attempt - task.attempt < policy.most_attempts &&
         restarted_within_window(policy, slot, task, slot.last->created_at);
}

}  // namespace shoal::manager
