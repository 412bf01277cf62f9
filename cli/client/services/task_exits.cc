#include "cli/client/services/task_exits.h"

#include <unistd.h>

#include <chrono>
#include <iostream>
#include <thread>
#include <utility>

#include "api/view/service_view.h"
#include "base/codec/unicode.h"
#include "base/types/format.h"
#include "cli/client/terminal/interruption.h"
#include "model/task_conditions.h"

namespace shoal::cli {
namespace {

constexpr std::chrono::milliseconds kExitPollInterval{100};
constexpr std::chrono::seconds kExitNoticeDelay{2};
// Long enough for an election, and for a restart of the local daemon.
constexpr std::chrono::minutes kExitOutageLimit{1};
constexpr std::chrono::minutes kExitTimeout{10};

bool is_exiting(const services::Task& task) {
  using manager::TaskState;
  const auto state = static_cast<TaskState>(task.status().state());
  return static_cast<TaskState>(task.desired()) > TaskState::kRunning &&
         (state == TaskState::kStarting || state == TaskState::kRunning);
}

Result<PendingExits> read_pending_exits(Client& client, const std::set<std::string>& services) {
  control::ListTasksRequest request;
  if (services.size() == 1) request.set_service(*services.begin());
  Result<control::ListTasksResponse> tasks = client.call(kListTasks, request);
  // Only the list of all tasks has those of a removed service.
  if (!tasks && tasks.error().code == ErrorClass::kNotFound) {
    tasks = client.call(kListTasks, control::ListTasksRequest());
  }
  if (!tasks) return tasks.error();
  if (pending_exits(services, *tasks, {}).awaited.empty()) return PendingExits();
  const auto nodes = SHOAL_TRY(client.call(kListNodes, control::ListNodesRequest()));
  return pending_exits(services, *tasks, nodes);
}

}  // namespace

PendingExits pending_exits(const std::set<std::string>& services,
                           const control::ListTasksResponse& tasks,
                           const control::ListNodesResponse& nodes) {
  std::set<std::string> down;
  for (const common::Node& node : nodes.nodes()) {
    if (node.status().state() == common::NODE_STATE_DOWN) down.insert(node.id());
  }
  PendingExits out;
  for (const control::ListedTask& listed : tasks.tasks()) {
    if (!services.contains(listed.task().service_id()) || !is_exiting(listed.task())) continue;
    if (down.contains(listed.task().node_id())) {
      out.down_nodes.insert(listed.node());
    } else {
      out.awaited.push_back(task_name(listed) + " on node " + listed.node());
    }
  }
  return out;
}

Status await_task_exits(Client& client, const std::set<std::string>& services) {
  if (services.empty()) return ok_status();
  const Interruption interruption("Use `shoal ps --all-nodes` to see the tasks that still run.");
  const auto began = std::chrono::steady_clock::now();
  auto answered = began;
  bool announce = isatty(STDERR_FILENO) != 0;
  while (true) {
    const auto asked = std::chrono::steady_clock::now();
    const Result<PendingExits> pending = read_pending_exits(client, services);
    const auto now = std::chrono::steady_clock::now();
    if (!pending) {
      if (now - answered > kExitOutageLimit) {
        return deadline_exceeded("the change is stored, but its tasks may still run: " +
                                 pending.error().message);
      }
    } else if (pending->awaited.empty()) {
      for (const std::string& node : pending->down_nodes) {
        std::cerr << "WARNING: node " << escape_line(node)
                  << " is down, so its former tasks may run until it returns\n";
      }
      return ok_status();
    } else if (now - began > kExitTimeout) {
      return deadline_exceeded(format(
          "the change is stored, but task {} has not stopped after {} minutes: see `shoal doctor`",
          pending->awaited.front(), kExitTimeout.count()));
    } else {
      answered = now;
      if (now - began > kExitNoticeDelay && std::exchange(announce, false)) {
        std::cerr << "Waiting for the former tasks to stop\n";
      }
    }
    // A long list of tasks is read less often, so that it does not occupy the leader.
    std::this_thread::sleep_for(kExitPollInterval + (now - asked));
  }
}

}  // namespace shoal::cli
