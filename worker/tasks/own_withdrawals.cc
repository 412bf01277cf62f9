#include "worker/tasks/own_withdrawals.h"

#include <algorithm>

#include "containers/lifecycle/adoption.h"

namespace shoal::worker {

using manager::Withdrawal;

void OwnWithdrawals::start(const std::set<TaskId>& earlier, bool rebooted, Instant now) {
  for (const TaskId& task : earlier) {
    known_[task].runs = true;
    if (rebooted) presume(task, Withdrawal::Kind::kFailed, now);
  }
}

void OwnWithdrawals::namespace_gone(const TaskId& task, Instant now) {
  const auto known = known_.find(task);
  // A start that fails also gives up a namespace, and may be repeated.
  if (known == known_.end() || !known->second.runs || known->second.presumed) return;
  presume(task, Withdrawal::Kind::kLost, now);
}

void OwnWithdrawals::reported_ended(const TaskId& task, Instant now) {
  if (known_.contains(task) || entries_.contains(task)) return;
  set(task, {Withdrawal::Kind::kFailed, lifecycle::kLostExitCode}, now);
}

void OwnWithdrawals::presume(const TaskId& task, Withdrawal::Kind kind, Instant now) {
  known_.at(task).presumed = kind;
  doubts_.set(task, now + TaskCore::kDoubtAfter);
  ends_.set(task, now + TaskCore::kPresumeAfter);
}

void OwnWithdrawals::changed(const TaskId& task, const TaskContainer& container, Instant now) {
  using enum Withdrawal::Kind;
  const auto [entry, is_new] = known_.try_emplace(task);
  Known& known = entry->second;
  const bool runs = container.state == TaskContainer::State::kRuns;
  // A health check may still end after the process has.
  const bool outdated = runs && known.presumed && known.pid != 0 && known.pid == container.pid;
  if (outdated || container.number < known.number) return;
  const bool ran = known.runs;
  known = {container.number, container.pid, runs, std::nullopt};
  doubts_.erase(task);
  ends_.erase(task);
  if (container.state == TaskContainer::State::kGone) {
    if (ran) set(task, {kFailed, lifecycle::kLostExitCode}, now);
    known_.erase(entry);
  } else if (container.state == TaskContainer::State::kEnded) {
    const bool completed = container.exit_code == 0 && !container.stopped;
    if (ran || is_new) set(task, {completed ? kCompleted : kFailed, container.exit_code}, now);
  } else if (runs && container.health == TaskContainer::Health::kUnhealthy &&
             !container.serves_unhealthy) {
    set(task, {kDoubtful}, now);
  } else if (entries_.contains(task)) {
    set(task, {kRevoked}, now);
  }
}

void OwnWithdrawals::set(const TaskId& task, const Withdrawal& withdrawal, Instant now) {
  const auto known = entries_.find(task);
  if (known != entries_.end() && known->second.withdrawal == withdrawal) return;
  entries_[task] = {withdrawal, now};
  changes_[task] = withdrawal;
  if (entries_.size() > kKeptNewest) prune_at_ = std::min(prune_at_, now + kMinAge);
}

void OwnWithdrawals::tick(Instant now, const std::function<std::set<TaskId>()>& listed) {
  for (const TaskId& task : doubts_.take_due(now)) set(task, {Withdrawal::Kind::kDoubtful}, now);
  for (const TaskId& task : ends_.take_due(now)) {
    if (const auto kind = known_.at(task).presumed)
      set(task, {*kind, lifecycle::kLostExitCode}, now);
  }
  if (now >= prune_at_) prune(listed(), now);
}

void OwnWithdrawals::prune(const std::set<TaskId>& listed, Instant now) {
  std::set<std::pair<Instant, TaskId>> spare;
  for (const auto& [task, entry] : entries_) {
    if (!listed.contains(task)) spare.emplace(entry.since, task);
  }
  while (spare.size() > kKeptNewest && spare.begin()->first + kMinAge <= now) {
    entries_.erase(spare.begin()->second);
    changes_[spare.begin()->second] = std::nullopt;
    spare.erase(spare.begin());
  }
  prune_at_ = entries_.size() > kKeptNewest ? now + kMinAge : Instant::max();
}

Instant OwnWithdrawals::next_deadline() const {
  return std::min({doubts_.next(), ends_.next(), prune_at_});
}

}  // namespace shoal::worker
