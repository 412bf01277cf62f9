#include "worker/tasks/hang_policy.h"

#include <algorithm>
#include <utility>

namespace shoal::worker {

void HangPolicy::set(Hang hang, Instant now) {
  if (!gives_up()) since_ = now;
  if (hang.stored != hang_.stored)
    inherited_until_ = hang.stored ? now + kMaxReportDelay : Instant::max();
  hang_ = std::move(hang);
  if (!gives_up()) deadlines_.clear();
}

bool HangPolicy::holds(bool inherited) const {
  if (inherited && inherited_until_ != Instant::max()) return true;
  // Further operations would only block more threads.
  return gives_up() && (hang_.runtime || !abandoned_.empty());
}

void HangPolicy::watch(const manager::TaskId& task, Instant now) {
  if (gives_up()) deadlines_.try_emplace(task, now + std::clamp(now - since_, kMinWait, kMaxWait));
}

std::vector<manager::TaskId> HangPolicy::take_due(Instant now) {
  std::vector<manager::TaskId> due;
  std::erase_if(deadlines_, [&](const auto& each) {
    if (each.second <= now) due.push_back(each.first);
    return each.second <= now;
  });
  return due;
}

bool HangPolicy::tick(Instant now) {
  if (now < inherited_until_) return false;
  inherited_until_ = Instant::max();
  return true;
}

Instant HangPolicy::next_deadline() const {
  Instant next = inherited_until_;
  for (const auto& [task, deadline] : deadlines_) next = std::min(next, deadline);
  return next;
}

}  // namespace shoal::worker
