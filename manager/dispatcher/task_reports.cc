#include "manager/dispatcher/task_reports.h"

#include <algorithm>

#include "manager/store/stable_addresses.h"

namespace shoal::manager {
namespace {

// As the store judges it: a task only goes on, and one that is over says nothing more.
bool is_news(const TaskStatus& known, const TaskStatus& status) {
  return known.state <= TaskState::kRunning && status.state >= known.state && status != known;
}

// A state begins when it is first heard of.
void stamp(TaskStatus& status, const TaskStatus& known, WallTime wall) {
  const TaskStatus told = status;
  status.at = told.state == known.state ? known.at : wall;
  status.running_at = known.running_at;
  if (told.state == known.state || told.running_at == WallTime()) return;
  // How long it ran does not depend on when reports came. Unsigned: a node may say any number.
  const uint64_t ran = static_cast<uint64_t>(told.at.nanoseconds) -
                       static_cast<uint64_t>(told.running_at.nanoseconds);
  const bool can_be = ran < static_cast<uint64_t>(status.at.nanoseconds);
  status.running_at = {status.at.nanoseconds - (can_be ? static_cast<int64_t>(ran) : 0)};
}

}  // namespace

void TaskReports::take(const NodeId& node, std::vector<TaskReport> reports, WallTime wall) {
  for (TaskReport& report : reports) {
    const Task* task = store_.task(report.id);
    if (task == nullptr || task->node_id != node) continue;
    Waiting& waiting = nodes_[node];
    const auto before = waiting.reports.find(report.id);
    const TaskStatus& known = before == waiting.reports.end() ? task->status : before->second;
    stamp(report.status, known, wall);
    if (report.status.anonymous_volumes.empty()) {
      report.status.anonymous_volumes = known.anonymous_volumes;
    }
    if (report.status.shared_paths.empty()) report.status.shared_paths = known.shared_paths;
    if (report.status.state != TaskState::kRunning) {
      report.status.pid = 0;
      report.status.ports.clear();
    }
    if (!is_news(known, report.status)) continue;
    waiting.reports.insert_or_assign(report.id, std::move(report.status));
  }
}

std::vector<ReportTasks> TaskReports::take_commands(Instant now) {
  std::vector<ReportTasks> out;
  for (auto it = nodes_.begin(); it != nodes_.end();) {
    auto& [node, waiting] = *it;
    if (waiting.next > now) {
      ++it;
      continue;
    }
    if (waiting.reports.empty()) {
      it = nodes_.erase(it);
      continue;
    }
    ReportTasks command{node, {}};
    // A volume takes less room than a report without volumes may take.
    for (size_t room = 0; !waiting.reports.empty() && room < kMaxReported;) {
      auto first = waiting.reports.extract(waiting.reports.begin());
      room += 1 + first.mapped().anonymous_volumes.size() + first.mapped().shared_paths.size();
      command.reports.push_back({first.key(), std::move(first.mapped())});
    }
    keep_stable_addresses(store_, command);
    out.push_back(std::move(command));
    waiting.next = now + kPushInterval;
    ++it;
  }
  return out;
}

Instant TaskReports::next_deadline() const {
  Instant next = Instant::max();
  for (const auto& [node, waiting] : nodes_) {
    if (!waiting.reports.empty()) next = std::min(next, waiting.next);
  }
  return next;
}

}  // namespace shoal::manager
