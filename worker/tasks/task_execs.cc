#include "worker/tasks/task_execs.h"

#include <utility>

#include "base/runtime/log.h"
#include "containers/table/container.h"
#include "model/spec/limits.h"
#include "model/task_exec_limits.h"
#include "worker/tasks/task_connection.h"
#include "worker/tasks/task_container.h"
#include "worker/tasks/task_process.h"

namespace shoal::worker {
namespace {

constexpr Duration kLeaseCheckInterval = std::chrono::seconds(1);

// The ID becomes part of a path.
bool is_exec_id(const std::string& id) {
  constexpr size_t kDigits = 64;
  return id.size() == kDigits && id.find_first_not_of("0123456789abcdef") == std::string::npos;
}

// Only the node sets the task label, so this never returns a user's own container.
Result<ContainerPtr> container_for_exec(Containers& runtime, const agent::TaskExec& exec) {
  const ContainerPtr container = SHOAL_TRY(runtime.table().running(exec.container()));
  const std::lock_guard lock(runtime.table().mutex());
  const auto& labels = container->spec().labels();
  const auto task = labels.find(kTaskLabel);
  if (task != labels.end() && task->second == exec.task_id()) return container;
  return permission_denied("container " + exec.container() + " does not belong to task " +
                           exec.task_id());
}

Error exec_is_gone() {
  return not_found("the node has stopped the command, because its client was unreachable");
}

}  // namespace

Result<agent::TaskExecResponse> TaskExecs::serve(const agent::TaskExecRequest& request) {
  const std::string& id = request.exec().id();
  agent::TaskExecResponse response;
  if (request.has_start()) {
    SHOAL_TRY(start(request.exec(), request.start()));
    // A check and a detached command leave no entry.
    response.set_streamed(!request.start().stream_to().empty() && renew(id) != nullptr);
    return response;
  }
  const std::shared_ptr<TaskChannel> process = request.has_stop() ? take(id) : renew(id);
  if (process == nullptr) return exec_is_gone();
  if (request.has_read()) {
    response = process->read();
    if (response.has_exit_code() && take(id) == nullptr) return exec_is_gone();
  } else if (request.has_write()) {
    response.set_written(SHOAL_TRY(process->write(request.write())));
  } else if (!request.has_stop()) {
    return invalid_argument("the request has no step that this node knows");
  } else if (request.stop().detach()) {
    process->await_input(request.stop().input_bytes());
    process->detach();
  } else if (const std::optional<int32_t> code = process->hang_up()) {
    response.set_exit_code(*code);
  }
  return response;
}

Status TaskExecs::start(const agent::TaskExec& exec, const agent::TaskExecRequest::Start& start) {
  streams::Exec wanted;
  if (!is_exec_id(exec.id()) || !wanted.mutable_process()->ParseFromString(start.process())) {
    return invalid_argument("the exec request is malformed");
  }
  SHOAL_TRY(check_exec_limits(wanted.process()));
  const Result<ContainerPtr> found = start.node().empty()
                                         ? container_for_exec(runtime_, exec)
                                         : runtime_.table().running(start.container());
  // The leader has not heard yet that the task has ended, and a connection waits for the next one.
  if (!found && start.port() != 0 && found.error().code == ErrorClass::kConflict) {
    return unavailable(found.error().message);
  }
  if (!found) return found.error();
  const ContainerPtr& container = *found;
  if (start.port() != 0) {
    if (start.only_check()) return ok_status();
    containers::InspectRequest request;
    request.set_container(container->id());
    const auto inspected = SHOAL_TRY(runtime_.reports().inspect(request));
    return add(exec.id(), start.stream_to(), true,
               [&] { return connect_in_task(inspected.container().status(), start.port()); });
  }
  wanted.set_id(exec.id());
  wanted.mutable_size()->set_height(start.size().height());
  wanted.mutable_size()->set_width(start.size().width());
  const auto process = std::make_shared<TaskProcess>(runtime_, container, exec.id());
  const bool attaches = start.query() == agent::CONTAINER_QUERY_ATTACH;
  if (wanted.process().detach() && !attaches) return process->start(std::move(wanted));
  return add(exec.id(), start.stream_to(), false, [&]() -> Result<std::shared_ptr<TaskChannel>> {
    SHOAL_TRY(attaches ? process->attach() : process->start(std::move(wanted)));
    return std::shared_ptr<TaskChannel>(process);
  });
}

Status TaskExecs::add_query(const agent::TaskExecRequest& start,
                            const std::shared_ptr<TaskChannel>& output) {
  return add(start.exec().id(), start.start().stream_to(), true,
             [&]() -> Result<std::shared_ptr<TaskChannel>> { return output; });
}

Status TaskExecs::add(const std::string& id, const std::string& stream_to, bool is_connection,
                      const std::function<Result<std::shared_ptr<TaskChannel>>()>& open) {
  {
    const std::lock_guard lock(mutex_);
    const auto count = static_cast<size_t>(std::ranges::count(
        execs_, is_connection, [](const auto& each) { return each.second.is_connection; }));
    if (is_connection && count >= manager::kMaxTaskConnectionsPerNode) {
      return resource_exhausted(
          "the node already has " + std::to_string(count) +
          " connections of `shoal port-forward` and commands with --node: close some");
    }
    if (!is_connection && count >= manager::kMaxTaskExecsPerNode) {
      return resource_exhausted(
          "the node already runs " + std::to_string(count) +
          " commands for `shoal service exec` and `shoal exec --node`: wait for one to exit");
    }
    // The entry reserves the place. Steps find the process only once it has started.
    if (!execs_.try_emplace(id, Entry{.is_connection = is_connection}).second) {
      return conflict("the exec is already running");
    }
  }
  Result<std::shared_ptr<TaskChannel>> opened = open();
  if (opened && !stream_to.empty()) {
    const auto streamed = std::make_shared<StreamedChannel>(streams_, *opened);
    streamed->start(NodeId(stream_to), id);
    *opened = streamed;
  }
  {
    const std::lock_guard lock(mutex_);
    if (!opened) {
      execs_.erase(id);
      return opened.error();
    }
    execs_[id].process = *opened;
  }
  check_lease(id, 0);
  return ok_status();
}

std::shared_ptr<TaskChannel> TaskExecs::renew(const std::string& id) {
  const std::lock_guard lock(mutex_);
  const auto found = execs_.find(id);
  if (found == execs_.end()) return nullptr;
  found->second.renewed = true;
  return found->second.process;
}

std::shared_ptr<TaskChannel> TaskExecs::take(const std::string& id) {
  const std::lock_guard lock(mutex_);
  const auto found = execs_.find(id);
  if (found == execs_.end() || found->second.process == nullptr) return nullptr;
  return std::move(execs_.extract(found).mapped().process);
}

// Checks are counted instead of time, so a daemon that was suspended stops no command.
void TaskExecs::check_lease(const std::string& id, int idle_checks) {
  {
    const std::lock_guard lock(mutex_);
    const auto found = execs_.find(id);
    if (found == execs_.end()) return;
    idle_checks = std::exchange(found->second.renewed, false) ? 0 : idle_checks + 1;
  }
  const auto again = [self = shared_from_this(), id, idle_checks] {
    self->check_lease(id, idle_checks);
  };
  const bool expired = idle_checks * kLeaseCheckInterval >= manager::kTaskExecLease;
  if (!expired && runtime_.crew().after(kLeaseCheckInterval, again)) return;
  if (const std::shared_ptr<TaskChannel> process = take(id)) {
    log::info("tasks", "stopping a command of service exec that has lost its client exec={}", id);
    process->hang_up();
  }
}

}  // namespace shoal::worker
