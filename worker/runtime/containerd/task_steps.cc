// A container's run, from its start to its end and what follows; see containers.h.
#include <algorithm>
#include <thread>
#include <utility>

#include "base/runtime/log.h"
#include "base/types/error_reason.h"
#include "worker/runtime/container.h"
#include "worker/runtime/containerd/container_spec.h"
#include "worker/runtime/containerd/docker_socket.h"
#include "worker/runtime/containerd/host_files.h"
#include "worker/runtime/containerd/host_shutdown.h"
#include "worker/runtime/containerd/task_calls.h"
#include "worker/runtime/containers.h"
#include "worker/runtime/containerd/lifecycle_events.h"
#include "worker/runtime/logs/log_pipes.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "containers";
constexpr std::chrono::milliseconds kLookAgain{100};
constexpr std::chrono::seconds kKillTime{10};  // from KILL to the end
constexpr uint32_t kStopSeconds = 10;          // Docker's

// Docker's exit code for a container whose start failed.
int32_t exit_code_of_failure(const Error& error) {
  if (error.reason == ErrorReason::kCommandNotFound) return 127;
  const bool cannot_run = error.reason == ErrorReason::kCommandNotExecutable ||
                          error.reason == ErrorReason::kCommandIsDirectory ||
                          error.reason == ErrorReason::kStartDenied;
  return cannot_run ? 126 : 128;
}

}  // namespace

Result<containers::StartResponse> Containers::start(const containers::StartRequest& request,
                                                    const std::vector<GivenFile>& files) {
  const Ptr of = SHOAL_TRY(table_.find(request.container()));
  const std::lock_guard turn(of->turn);
  SHOAL_TRY(settle(of));  // it may be running already
  const Status allowed = HostShutdown(places_.run_dir).allow_start();
  {
    const std::lock_guard lock(table_.mutex());
    if (of->gone) return no_such_container(request.container());
    if (of->record.status().paused()) {
      return conflict("cannot start a paused container, try unpause instead");
    }
    if (of->is_running()) return containers::StartResponse();
    // A container with auto_remove goes on, so that its failed start removes it.
    if (!allowed && !of->spec().auto_remove()) return allowed.error();
    if (static_cast<size_t>(of->spec().files_size()) != files.size()) {
      return conflict("container " + of->spec().name() +
                      " has secrets or configs, so only its service can start it: run `shoal "
                      "service update --force` to replace the service's tasks");
    }
    of->last_delay = {};
    of->record.mutable_status()->set_restarts(0);
    of->awaited = request.attached();
  }
  if (const Status begun = begin(of, files); !begun) {
    {
      const std::lock_guard lock(table_.mutex());
      of->awaited = false;
    }
    // Of what never ran nothing is to be seen.
    if (of->spec().auto_remove()) tell_watchers(of, remove_now(of));
    return begun.error();
  }
  if (request.attached()) logs_.await_reader(of);
  return containers::StartResponse();
}

// With the turn held.
Status Containers::begin(const Ptr& of, const std::vector<GivenFile>& files) {
  of->copies.wait_until_idle();
  const Status begun = begin_task(of, files);
  if (!begun) {
    volumes_.release(of);
    LoggerControl(table_.io_of(of)).finish(kAbortCommand);
    streams_.hang_up_clients(of);
  }
  bool ended = !begun;
  {
    const std::lock_guard lock(table_.mutex());
    containers::ContainerStatus& status = *of->record.mutable_status();
    if (std::exchange(of->restart_event_due, false) && begun) emit_event(of->record, "restart");
    status.set_error(begun ? "" : begun.error().message);
    const RestartCondition condition = policy_of(of->spec().restart()).condition;
    const bool forever =
        condition == RestartCondition::kAlways || condition == RestartCondition::kUnlessStopped;
    // What it lacks may come back: a manager, a port, a directory.
    if (status.state() == containers::ContainerStatus::RESTARTING && forever) ended = false;
    if (ended) status.set_exit_code(exit_code_of_failure(begun.error()));
    if (ended && status.state() != containers::ContainerStatus::CREATED) {
      status.set_state(containers::ContainerStatus::EXITED);
    }
    table_.notify();
  }
  table_.tell(of);
  if (ended) tell_waiters(of);
  // Not in the way of who waits for the start.
  crew_.post([this, of] {
    const std::lock_guard turn(of->turn);
    (void)save(of);
  });
  return begun;
}

Status Containers::begin_task(const Ptr& of, const std::vector<GivenFile>& files) {
  const Took took;
  if (SHOAL_TRY(links_.update_variables(of))) SHOAL_TRY(save(of));
  SHOAL_TRY(host_.prepare_start(of));
  SHOAL_TRY(use_space(of));
  const uint32_t pid = SHOAL_TRY(create_task(of));
  ContainerHost::restore_tmpfs_modes(of, pid);
  const auto run = [&]() -> Status {
    SHOAL_TRY(attach_all(of, pid));
    SHOAL_TRY(give_files(pid, files));
    SHOAL_TRY(
        mount_docker_sockets(of->spec(), pid, places_.docker_socket, table_.directory_of(of)));
    SHOAL_TRY(streams_.before_start(of));
    // A shutdown that begins after this check finds the task in containerd, and stops it.
    SHOAL_TRY(HostShutdown(places_.run_dir).allow_start());
    LoggerControl(table_.io_of(of)).send(kStartCommand);
    containerd::StartRequest start;
    start.set_container_id(of->id());
    if (const auto started = containerd_.call(kStartTask, start, Containerd::kTaskTime); !started) {
      return start_error(started.error());
    }
    return ok_status();
  }();
  if (!run) {
    (void)end_task(of);
    return run;
  }
  streams_.after_start(of);
  uint64_t number = 0;
  {
    const std::lock_guard lock(table_.mutex());
    of->note_start(pid, wall_now());
    number = ++of->run;
    emit_start_events(of->record);
  }
  log::info(kLog, "started a container id={} name={} {}", of->id(), of->spec().name(), took.text());
  watch(of, number);
  check_later(of, number);
  return ok_status();
}

Result<uint32_t> Containers::create_task(const Ptr& of) {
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
  if (systemd_scope_of(of->spec(), of->id(), runs_systemd())) {
    containerd::RuncOptions options;
    options.set_systemd_cgroup(true);
    request.mutable_options()->set_type_url("containerd.runc.v1.Options");
    request.mutable_options()->set_value(options.SerializeAsString());
  }
  SHOAL_TRY(streams_.connect(of, request));
  auto created = containerd_.call(kCreateTask, request, Containerd::kTaskTime);
  if (!created && created.error().code == ErrorClass::kAlreadyExists) {
    // Left by a start that was cut short.
    (void)end_task(of);
    created = containerd_.call(kCreateTask, request, Containerd::kTaskTime);
  }
  if (!created) return start_error(created.error());
  return created->pid();
}

// With the turn held. What is left of its last run goes, whatever its state.
Status Containers::end_task(const Ptr& of, bool has_exited) {
  // A signal costs a run of runc. After an exit, deleting the task kills the other processes.
  if (!has_exited) (void)signal(of, kKill, true);
  LoggerControl logger(table_.io_of(of));
  logger.send(kDrainCommand);
  containerd::DeleteTaskRequest request;
  request.set_container_id(of->id());
  auto deleted = containerd_.call(kDeleteTask, request, Containerd::kTaskTime);
  for (int i = 0; i < 20 && !deleted && deleted.error().code == ErrorClass::kConflict; ++i) {
    std::this_thread::sleep_for(kLookAgain);  // it is on its way out
    deleted = containerd_.call(kDeleteTask, request, Containerd::kTaskTime);
  }
  if (deleted || deleted.error().code == ErrorClass::kNotFound) logger.finish(kQuitCommand);
  detach_all(of);
  if (deleted || deleted.error().code == ErrorClass::kNotFound) return ok_status();
  log::warn(kLog, "cannot delete a container's containerd task id={} name={} error={}", of->id(),
            of->spec().name(), deleted.error().message);
  return deleted.error();
}

void Containers::watch(const Ptr& of, uint64_t run) {
  watch_exit(containerd_, crew_, of->id(), "",
             [this, of, run](int32_t code) { ended(of, run, code); });
}

void Containers::ended(const Ptr& of, uint64_t run, int32_t exit_code) {
  const std::lock_guard turn(of->turn);
  {
    const std::lock_guard lock(table_.mutex());
    if (of->gone || of->run != run || !of->is_running()) return;
  }
  // The event for an OOM kill may arrive after the exit, or while no daemon runs.
  const bool suspect = exit_code != 0 || of->spec().resources().memory() > 0;
  const Result<bool> oom = suspect ? has_oom_kills(of) : Result<bool>(false);
  const bool host_stopping = HostShutdown(places_.run_dir).is_under_way();
  (void)end_task(of, true);
  streams_.hang_up_clients(of);
  volumes_.release(of);
  std::optional<Duration> delay;
  bool restarting = false;
  {
    const std::lock_guard lock(table_.mutex());
    containers::ContainerStatus& status = *of->record.mutable_status();
    restarting = std::exchange(of->restarting, false);
    if (oom && *oom && !status.oom_killed()) emit_event(of->record, "oom");
    if (oom && *oom) status.set_oom_killed(true);
    // After the boot, the task must not count as complete.
    if (host_stopping && of->is_task()) status.set_stopped(true);
    status.set_exit_code(exit_code);
    status.set_finished_at(wall_now());
    status.set_pid(0);
    status.clear_health();
    status.clear_paused();
    delay = restart_delay(policy_of(of->spec().restart()),
                          {.exit_code = exit_code,
                           .stopped = status.stopped(),
                           .restarts = status.restarts(),
                           .ran = Duration(status.finished_at() - status.started_at()),
                           .last_delay = of->last_delay});
    status.set_state(delay ? containers::ContainerStatus::RESTARTING
                           : containers::ContainerStatus::EXITED);
    emit_exit_events(of->record);
    if (std::exchange(of->stop_event_due, false)) emit_event(of->record, "stop");
    table_.notify();
  }
  table_.tell(of);
  if (delay) restart_later(of, run, *delay);
  if (!restarting) remove_if_unwanted(of);
  (void)save(of);
  // Last, so that a caller finds the container saved or removed. Callers who do not register as
  // waiters take the turn for the same reason.
  if (delay) return tell_watchers(of);
  tell_waiters(of);
}

void Containers::restart_later(const Ptr& of, uint64_t run, Duration delay) {
  crew_.after(delay, [this, of, run, delay] {
    const std::lock_guard turn(of->turn);
    const auto is_wanted = [&] {
      return !of->gone && of->run == run &&
             of->record.status().state() == containers::ContainerStatus::RESTARTING;
    };
    const bool host_stopping = HostShutdown(places_.run_dir).is_under_way();
    {
      const std::lock_guard lock(table_.mutex());
      if (!is_wanted()) return;
      // The record says "restarting", so the container starts after the boot.
      if (host_stopping) return restart_later(of, run, kWatchAgain);
      of->last_delay = delay;
      of->record.mutable_status()->set_restarts(of->record.status().restarts() + 1);
    }
    if (begin(of)) return;  // else the record says why
    const std::lock_guard lock(table_.mutex());
    if (is_wanted()) restart_later(of, run, std::min(delay * 2, kLongestRestartDelay));
  });
}

Status Containers::signal(const Ptr& of, uint32_t signal, bool all) {
  SHOAL_TRY(signal_process(containerd_, of->id(), "", signal, all));
  thaw_for_signal(of, signal);
  return ok_status();
}

// Returns when the run has ended and ended() has done all that follows from it.
Status Containers::wait_for_kill(const Ptr& of, uint64_t run) {
  if (!table_.wait_for_end(of, run, kKillTime)) {
    return deadline_exceeded("container " + of->id().substr(0, 12) +
                             " did not exit after SIGKILL: one of its processes may be blocked on "
                             "a disk or another device");
  }
  const std::lock_guard turn(of->turn);
  if (stopping_.stop_requested()) return unavailable("shoald is stopping: try again when it runs");
  return ok_status();
}

Result<containers::StopResponse> Containers::stop(const containers::StopRequest& request) {
  const Ptr of = SHOAL_TRY(table_.find(request.container()));
  const std::string name = !request.signal().empty()           ? request.signal()
                           : !of->spec().stop_signal().empty() ? of->spec().stop_signal()
                                                               : "TERM";
  const uint32_t signal = SHOAL_TRY(parse_signal(name));
  uint64_t run = 0;
  bool waits = false;
  {
    // After a start that is under way.
    const std::lock_guard turn(of->turn);
    SHOAL_TRY(settle(of));
    std::unique_lock lock(table_.mutex());
    of->restart_event_due = request.restarting();
    if (!of->is_active()) return containers::StopResponse();
    of->stop_event_due = of->is_running() && !request.removing();
    of->restarting = request.restarting() && of->is_running();
    containers::ContainerStatus& status = *of->record.mutable_status();
    status.set_stopped(true);
    run = of->run;
    waits = status.state() == containers::ContainerStatus::RESTARTING;
    if (waits) status.set_state(containers::ContainerStatus::EXITED);
    if (waits && !request.removing()) emit_event(of->record, "stop");
    table_.notify();
    lock.unlock();
    // If this daemon is killed now, the next one must not apply the restart policy.
    if (of->spec().restart().condition() != containers::RestartPolicy::NO) (void)save(of);
  }
  if (waits) {
    table_.tell(of);
    tell_waiters(of);
    return containers::StopResponse();
  }
  const uint32_t seconds = request.has_timeout()           ? request.timeout()
                           : of->spec().has_stop_timeout() ? of->spec().stop_timeout()
                                                           : kStopSeconds;
  emit_kill(of, run, signal);
  const Status sent = this->signal(of, signal, false);
  if (!sent && sent.error().code != ErrorClass::kNotFound) return sent.error();
  if (!table_.wait_for_end(of, run, std::chrono::seconds(seconds))) {
    emit_kill(of, run, kKill);
    (void)this->signal(of, kKill, true);
  }
  SHOAL_TRY(wait_for_kill(of, run));
  return containers::StopResponse();
}

Result<containers::KillResponse> Containers::kill(const containers::KillRequest& request) {
  const uint32_t signal =
      request.signal().empty() ? kKill : SHOAL_TRY(parse_signal(request.signal()));
  const Ptr of = SHOAL_TRY(table_.running(request.container()));
  uint64_t run = 0;
  {
    const std::lock_guard lock(table_.mutex());
    if (signal == kKill) of->record.mutable_status()->set_stopped(true);
    run = of->run;
  }
  emit_kill(of, run, signal);
  SHOAL_TRY(this->signal(of, signal, false));
  if (signal == kKill) SHOAL_TRY(wait_for_kill(of, run));
  return containers::KillResponse();
}

}  // namespace shoal::worker
