#include "tests/sim/orchestrator/fake_nodes.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "manager/store/revocable.h"

namespace shoal::manager::service_sim {
namespace {

using std::chrono_literals::operator""ms;

constexpr Duration kAcceptTime = 100ms;
constexpr Duration kJobTime = 2500ms;

// The slow images take longer than the default monitoring period of 5 s.
constexpr std::array<Image, 8> kImages = {{
    {"quick", 300ms, 200ms},
    {"slow-start", 7000ms, 200ms},
    {"slow-stop", 300ms, 8000ms},
    {"missing", 0ms, 200ms, TaskState::kRejected},
    {"never-healthy", 1500ms, 200ms, TaskState::kFailed},
    {"fails-soon", 300ms, 200ms, TaskState::kFailed, 700ms},
    {"fails-later", 300ms, 1500ms, TaskState::kFailed, 6500ms},
    {"exits", 300ms, 200ms, TaskState::kComplete, 3300ms},
}};

}  // namespace

std::span<const Image> images() { return kImages; }

ServicePort host_port(uint16_t published) {
  return {80, published, Protocol::kTcp, PublishMode::kHost, {}};
}

TaskStatus status_of(const Task& task, TaskState state, WallTime now) {
  TaskStatus status;
  status.state = state;
  status.at = now;
  status.running_at = state == TaskState::kRunning ? now : task.status.running_at;
  status.container = state == TaskState::kStarting ? "started" : task.status.container;
  status.exit_code = state == TaskState::kFailed ? 1 : 0;
  return status;
}

std::optional<FakeNodes::Step> FakeNodes::next_step(const TaskRecord& record) {
  const Task& task = record.task;
  // A node is not told of a revocable stop.
  if (!timeline_.reachable(task.node_id) || is_revocable(task)) return std::nullopt;
  const Image& image = *std::ranges::find(kImages, record.spec.image, &Image::name);
  const bool started = task.status.state >= TaskState::kStarting;
  if (task.desired != TaskState::kRunning && !record.standby()) {
    const WallTime since = stopping_since_.try_emplace(task.id, timeline_.now()).first->second;
    return Step{since + (started ? image.stop_time : kAcceptTime), TaskState::kShutdown};
  }
  const TaskState end = repaired_ ? TaskState::kNew : image.ends_as.value_or(TaskState::kNew);
  const WallTime since = task.status.at;
  if (task.status.state == TaskState::kAssigned) {
    const TaskState next = record.standby() ? TaskState::kReady : TaskState::kStarting;
    return Step{since + kAcceptTime, end == TaskState::kRejected ? end : next};
  }
  if (record.standby()) return std::nullopt;
  if (!started) return Step{record.released_at + kAcceptTime, TaskState::kStarting};
  if (task.status.state == TaskState::kStarting) {
    const bool fails = end == TaskState::kFailed && image.lifetime == Duration();
    return Step{since + image.start_time, fails ? end : TaskState::kRunning};
  }
  if (end != TaskState::kNew && image.lifetime != Duration()) {
    return Step{since + image.lifetime, end};
  }
  const bool job = timeline_.services().at(task.service_id).service.is_job();
  if (job) return Step{since + kJobTime, TaskState::kComplete};
  return std::nullopt;
}

std::vector<ReportTasks> FakeNodes::take_reports() {
  std::vector<ReportTasks> reports;
  const WallTime now = timeline_.now();
  for (const TaskRecord* record : timeline_.alive()) {
    const std::optional<Step> step = next_step(*record);
    if (!step || step->at > now) continue;
    const Task& task = record->task;
    TaskStatus status = status_of(task, step->state, now);
    if (is_serving(status)) {
      for (const uint16_t port : record->host_ports) status.ports.push_back(host_port(port));
    }
    reports.push_back({task.node_id, {{task.id, std::move(status)}}, {}});
  }
  return reports;
}

std::optional<WallTime> FakeNodes::next_deadline() {
  std::optional<WallTime> first;
  for (const TaskRecord* record : timeline_.alive()) {
    const std::optional<Step> step = next_step(*record);
    if (step && (!first || step->at < *first)) first = step->at;
  }
  return first;
}

}  // namespace shoal::manager::service_sim
