#include "diagnose/overview/service_details.h"

#include <algorithm>
#include <map>

#include "model/services.h"
#include "proto/agent_workloads.pb.h"
#include "proto/control.pb.h"

namespace shoal::diagnose {
namespace {

constexpr size_t kMaxDetailedTasks = 32;
constexpr size_t kTailLines = 20;
constexpr std::chrono::milliseconds kDetailsStepTimeout{1800};

bool has_live_container(const control::ListedTask* task) {
  return task->task().status().state() <= static_cast<uint32_t>(manager::TaskState::kRunning);
}

// Running tasks come first. The newest of the others show why a service crashes.
std::vector<const control::ListedTask*> tasks_with_containers(
    const control::ListTasksResponse& all) {
  std::vector<const control::ListedTask*> out;
  for (const control::ListedTask& task : all.tasks()) {
    const services::TaskStatus& status = task.task().status();
    const bool started = status.state() >= static_cast<uint32_t>(manager::TaskState::kStarting);
    if (started && !status.container().empty()) out.push_back(&task);
  }
  std::ranges::sort(out, std::greater(), [](const control::ListedTask* task) {
    return std::pair(has_live_container(task), task->task().created_at());
  });
  return out;
}

}  // namespace

Result<GetServiceDetailsResponse> get_service_details(const GetServiceDetailsRequest& request,
                                                      api::Caller& caller) {
  if (request.service().empty()) return invalid_argument("a service is required");
  control::ListTasksRequest listing;
  listing.set_service(request.service());
  const auto listed = SHOAL_TRY(caller.call(rpc::kListTasks, listing, kDetailsStepTimeout));
  std::vector<const control::ListedTask*> tasks = tasks_with_containers(listed);
  GetServiceDetailsResponse out;
  out.set_running(static_cast<uint32_t>(std::ranges::count_if(tasks, has_live_container)));
  tasks.resize(std::min(tasks.size(), kMaxDetailedTasks));

  std::map<std::string, std::vector<const control::ListedTask*>> by_node;
  for (const control::ListedTask* task : tasks) by_node[task->task().node_id()].push_back(task);
  std::map<std::string, api::Pending<agent::ReadContainersResponse>> pending;
  for (const auto& [node, own] : by_node) {
    agent::ReadContainersRequest question;
    question.set_usage(true);
    question.set_log_lines(kTailLines);
    for (const control::ListedTask* task : own)
      question.add_containers(task->task().status().container());
    pending.emplace(node,
                    caller.start_on(node, rpc::kReadContainers, question, kDetailsStepTimeout));
  }

  std::multimap<int64_t, GetServiceDetailsResponse::Line> lines;
  for (const auto& [node, own] : by_node) {
    const auto answer = pending.at(node).get();
    if (!answer || answer->containers_size() != std::ssize(own)) continue;
    auto container = answer->containers().begin();
    for (const control::ListedTask* task : own) {
      if (container->measured()) out.set_measured(out.measured() + 1);
      out.set_milli_cpus(out.milli_cpus() + container->milli_cpus());
      out.set_memory_bytes(out.memory_bytes() + container->memory_bytes());
      for (const auto& each : container++->log()) {
        GetServiceDetailsResponse::Line line;
        line.set_time(each.time() / 1'000'000);
        line.set_task(task->task().slot() != 0 ? std::to_string(task->task().slot())
                                               : task->node());
        line.set_text(each.text());
        lines.emplace(each.time(), std::move(line));
        if (lines.size() > kTailLines) lines.erase(lines.begin());
      }
    }
  }
  for (auto& [time, line] : lines) *out.add_log() = std::move(line);
  return out;
}

}  // namespace shoal::diagnose
