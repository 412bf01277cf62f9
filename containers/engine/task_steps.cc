#include "containers/engine/task_steps.h"

#include <unistd.h>

#include <thread>

#include "base/runtime/log.h"
#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "containers/containerd/task_calls.h"
#include "containers/containerd/timestamps.h"
#include "containers/engine/shared_namespaces.h"
#include "containers/host/docker_socket.h"
#include "containers/host/host_files.h"
#include "containers/host/host_shutdown.h"
#include "containers/host/runtimes.h"
#include "containers/lifecycle/rules.h"
#include "containers/logs/log_pipes.h"
#include "containers/spec/container_spec.h"
#include "containers/table/container.h"
#include "model/spec/runtime.h"

namespace shoal::worker {

lifecycle::Task lifecycle_task_of(const containerd::Process& process) {
  using enum lifecycle::Task::Status;
  lifecycle::Task task{kUnknown, process.pid(), static_cast<int32_t>(process.exit_status())};
  const containerd::TaskStatus status = process.status();
  if (status == containerd::CREATED) task.status = kCreated;
  if (status == containerd::RUNNING) task.status = kRunning;
  if (status == containerd::PAUSED || status == containerd::PAUSING) task.status = kPaused;
  if (status == containerd::STOPPED) task.status = kStopped;
  if (task.is_live()) task.started_at = {start_of_process(task.pid)};
  task.exited_at = {nanoseconds_of(process.exited_at())};
  return task;
}

Status TaskSteps::prepare(const ContainerPtr& of) {
  of->copies.wait_until_idle();
  SHOAL_TRY(writers_.admit(of));
  if (SHOAL_TRY(links_.update_variables(of))) SHOAL_TRY(records_.save(of));
  SHOAL_TRY(host_.prepare_start(of));
  SHOAL_TRY(check_owners(of));
  return use_space(of);
}

// Just after a boot, an owner's record still has its old PID, which may be another process's now.
Status TaskSteps::check_owners(const ContainerPtr& of) {
  for (const SharedNamespace& each : shared_namespaces_of(of->spec())) {
    const ContainerPtr owner = SHOAL_TRY(table_.running(each.owner));
    std::unique_lock lock(table_.mutex());
    const uint32_t pid = owner->record.status().pid();
    const std::string name = owner->spec().name();
    lock.unlock();
    const lifecycle::Task task = SHOAL_TRY(inspect(owner));
    if (task.is_live() && task.pid == pid) continue;
    return conflict(format("container {0} is not running: start it with `shoal start {0}`", name))
        .because(ErrorReason::kContainerNotRunning);
  }
  return ok_status();
}

// A namespace that is not its own is known only now, and the host's devices may be others by now.
Status TaskSteps::use_space(const ContainerPtr& of) {
  const std::string& mode = of->spec().network_mode();
  std::string path;
  ContainerPtr names_of = of;
  if (mode == "host") {
    // This daemon's, wherever containerd is.
    path = "/proc/" + std::to_string(getpid()) + "/ns/net";
  } else if (mode.starts_with("container:")) {
    const ContainerPtr other = SHOAL_TRY(table_.running(mode.substr(mode.find(':') + 1)));
    const std::lock_guard lock(table_.mutex());
    path = "/proc/" + std::to_string(other->record.status().pid()) + "/ns/net";
    names_of = other;
  } else {
    const std::lock_guard lock(table_.mutex());
    // This daemon made it, and it has not been started since.
    if (!of->rootfs.empty()) return ok_status();
  }
  containerd::UpdateContainerRequest request;
  request.mutable_container()->set_id(of->id());
  *request.mutable_container()->mutable_spec() =
      host_.oci_spec_of(of->record, of->process, path, names_of);
  request.mutable_update_mask()->add_paths("spec");
  SHOAL_TRY(containerd_.call(kUpdateContainer, request));
  return ok_status();
}

Result<uint32_t> TaskSteps::create(const ContainerPtr& of) {
  for (const containers::Mount& mount : of->spec().mounts()) SHOAL_TRY(host_.prepare_bind(mount));
  containerd::CreateTaskRequest request;
  request.set_container_id(of->id());
  std::vector<containerd::Mount> rootfs;
  {
    const std::lock_guard lock(table_.mutex());
    rootfs.swap(of->rootfs);
  }
  if (rootfs.empty()) rootfs = SHOAL_TRY(snapshot_mounts(containerd_, of->id()));
  request.mutable_rootfs()->Assign(rootfs.begin(), rootfs.end());
  const std::string name = runtime_of(of->spec());
  const OciRuntime runtime = SHOAL_TRY(find_runtime(places_.runtimes, name));
  const bool in_slice = systemd_scope_of(of->spec(), of->id(), runs_systemd()).has_value();
  const auto shim = SHOAL_TRY(prepare_shim(runtime, places_.directory, in_slice));
  request.set_runtime_path(shim.name());
  if (shim.has_options()) *request.mutable_options() = shim.options();
  SHOAL_TRY(streams_.connect(of, request));
  const auto created = containerd_.call(kCreateTask, request, Containerd::kTaskTime);
  volumes_.unpin(of);
  if (!created) {
    // containerd's message for a missing runtime reads like that for a missing command.
    const Status installed = check_installed(runtime);
    if (installed || lifecycle::is_transient(created.error())) return start_error(created.error());
    return invalid_argument("cannot use runtime " + name + ": " + installed.error().message +
                            "; install it, or create the container with another runtime");
  }
  ContainerHost::restore_tmpfs_modes(of, created->pid());
  return created->pid();
}

Status TaskSteps::start(const ContainerPtr& of, uint32_t pid) {
  SHOAL_TRY(host_.mount_shared_shm(of, pid));
  SHOAL_TRY(mount_docker_sockets(of->spec(), pid, places_.docker_socket, table_.directory_of(of)));
  SHOAL_TRY(streams_.before_start(of));
  // A shutdown that begins after this check finds the task in containerd, and stops it.
  if (HostShutdown(places_.run_dir).is_under_way()) return lifecycle::host_is_shutting_down();
  LoggerControl(table_.io_of(of)).send(kStartCommand);
  containerd::StartRequest request;
  request.set_container_id(of->id());
  const auto started = containerd_.call(kStartTask, request, Containerd::kTaskTime);
  if (!started) return start_error(started.error());
  streams_.after_start(of);
  return ok_status();
}

Status TaskSteps::freeze(const ContainerPtr& of, bool paused) {
  const std::lock_guard freezer(of->freezer_lock);
  containerd::TaskRequest request;
  request.set_container_id(of->id());
  SHOAL_TRY(containerd_.call(paused ? kPauseTask : kResumeTask, request));
  // The core publishes this next, but an exec that waits for the freezer lock must see it already.
  const std::lock_guard lock(table_.mutex());
  if (paused) of->record.mutable_status()->set_paused(true);
  return ok_status();
}

Result<lifecycle::Task> TaskSteps::inspect(const ContainerPtr& of) {
  containerd::GetTaskRequest request;
  request.set_container_id(of->id());
  const auto found = containerd_.call(kGetTask, request);
  if (found) return lifecycle_task_of(found->process());
  if (found.error().code == ErrorClass::kNotFound) return lifecycle::Task();
  return found.error();
}

Status TaskSteps::remove(const ContainerPtr& of) {
  LoggerControl logger(table_.io_of(of));
  logger.send(kDrainCommand);
  containerd::DeleteTaskRequest request;
  request.set_container_id(of->id());
  auto deleted = containerd_.call(kDeleteTask, request, Containerd::kTaskTime);
  for (int i = 0; i < 20 && !deleted && deleted.error().code == ErrorClass::kConflict; ++i) {
    std::this_thread::sleep_for(std::chrono::milliseconds(100));  // it is on its way out
    deleted = containerd_.call(kDeleteTask, request, Containerd::kTaskTime);
  }
  if (!deleted && deleted.error().code != ErrorClass::kNotFound) {
    log::warn("containers", "cannot delete a container's containerd task id={} name={} error={}",
              of->id(), of->spec().name(), deleted.error().message);
    return deleted.error();
  }
  logger.finish(kQuitCommand);
  return ok_status();
}

void TaskSteps::release(const ContainerPtr& of, bool start_failed) {
  if (start_failed) LoggerControl(table_.io_of(of)).finish(kAbortCommand);
  streams_.hang_up_clients(of);
  volumes_.release(of);
  writers_.release(of);
}

}  // namespace shoal::worker
