// Pauses containers with the cgroup freezer; see containers.h.
//
// A paused container is still running, as in Docker. After a restart of the daemon, containerd's
// task state decides whether it is paused.
#include <csignal>

#include "base/runtime/log.h"
#include "worker/runtime/container.h"
#include "worker/runtime/containerd/container_spec.h"
#include "worker/runtime/containerd/host_files.h"
#include "worker/runtime/containers.h"
#include "worker/runtime/emit_event.h"

namespace shoal::worker {
namespace {

Status check_pausable(const Container& container) {
  const std::string subject = "Container " + container.spec().name();
  if (container.record.status().paused()) return conflict(subject + " is already paused");
  if (container.is_running()) return ok_status();
  return conflict(subject + (container.is_active()
                                 ? " is restarting, wait until the container is running"
                                 : " is not running"));
}

// Docker lets every signal end a pause, unless the container has a stop signal of its own.
bool ends_pause(const containers::ContainerSpec& spec, uint32_t signal) {
  if (signal == SIGKILL || spec.stop_signal().empty()) return true;
  const Result<uint32_t> stop_signal = parse_signal(spec.stop_signal());
  return stop_signal.ok() && *stop_signal == signal;
}

}  // namespace

Result<containers::PauseResponse> Containers::pause(const containers::PauseRequest& request) {
  const Ptr of = SHOAL_TRY(table_.find(request.container()));
  const std::lock_guard turn(of->turn);
  SHOAL_TRY(settle(of));
  const std::lock_guard freezer(of->freezer_lock);
  std::unique_lock lock(table_.mutex());
  SHOAL_TRY(check_pausable(*of));
  lock.unlock();
  containerd::TaskRequest task;
  task.set_container_id(of->id());
  if (const auto paused = containerd_.call(kPauseTask, task); !paused) {
    return paused.error().wrap("cannot pause container " + of->spec().name());
  }
  lock.lock();
  containers::ContainerStatus& status = *of->record.mutable_status();
  status.set_paused(true);
  // Docker reports it as unhealthy until a check passes again. A task would be replaced for that.
  if (!status.health().empty() && !of->is_task()) status.set_health("unhealthy");
  emit_event(of->record, "pause");
  lock.unlock();
  SHOAL_TRY(save(of));
  return containers::PauseResponse();
}

Result<containers::UnpauseResponse> Containers::unpause(const containers::UnpauseRequest& request) {
  const Ptr of = SHOAL_TRY(table_.find(request.container()));
  const std::lock_guard turn(of->turn);
  SHOAL_TRY(settle(of));
  const std::lock_guard freezer(of->freezer_lock);
  {
    const std::lock_guard lock(table_.mutex());
    if (!of->record.status().paused()) {
      return conflict("Container " + of->spec().name() + " is not paused");
    }
  }
  if (const Status thawed = thaw(of); !thawed) {
    return thawed.error().wrap("cannot unpause container " + of->spec().name());
  }
  SHOAL_TRY(save(of));
  return containers::UnpauseResponse();
}

// With the freezer lock held.
Status Containers::thaw(const Ptr& of) {
  containerd::TaskRequest task;
  task.set_container_id(of->id());
  SHOAL_TRY(containerd_.call(kResumeTask, task));
  const std::lock_guard lock(table_.mutex());
  of->record.mutable_status()->clear_paused();
  of->resumed_at = wall_now();
  emit_event(of->record, "unpause");
  return ok_status();
}

// A frozen process receives no signal, and with cgroup v1 not even SIGKILL.
void Containers::thaw_for_signal(const Ptr& of, uint32_t signal) {
  const std::shared_lock freezer(of->freezer_lock);
  {
    const std::lock_guard lock(table_.mutex());
    if (!of->record.status().paused() || !ends_pause(of->spec(), signal)) return;
  }
  const Status thawed = thaw(of);
  // Some versions of runc thaw the container themselves for SIGKILL.
  if (thawed || signal == SIGKILL) return;
  log::warn("containers", "cannot unpause a container for a signal id={} error={}", of->id(),
            thawed.error().message);
}

}  // namespace shoal::worker
