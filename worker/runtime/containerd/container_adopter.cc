// Adoption of the containers that an earlier run of the daemon left; see containers.h.
//
// containerd gives a shim two seconds to report its task's state. After that, it lists the task as
// UNKNOWN or omits it. Neither means that the task ended, so such a container keeps its stored
// state and is left untouched until its shim answers.
#include <filesystem>
#include <map>
#include <set>
#include <string_view>
#include <vector>

#include "base/runtime/log.h"
#include "worker/runtime/container.h"
#include "worker/runtime/container_project.h"
#include "worker/runtime/containerd/container_record.h"
#include "worker/runtime/containerd/container_spec.h"
#include "worker/runtime/containerd/docker_socket.h"
#include "worker/runtime/containerd/host_files.h"
#include "worker/runtime/containerd/task_calls.h"
#include "worker/runtime/containers.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "containers";
// containerd may start after shoald.
constexpr std::chrono::seconds kLookAgain{5};
constexpr std::chrono::minutes kListTime{5};  // for the records of kMostContainers on a slow disk

bool has_live_process(const containerd::Process& task) {
  return task.status() == containerd::RUNNING || task.status() == containerd::PAUSED ||
         task.status() == containerd::PAUSING;
}

}  // namespace

void Containers::start() {
  crew_.post([this] {
    if (ready() || !std::filesystem::exists(places_.directory)) return;
    // There were containers, so containerd comes.
    crew_.after(kLookAgain, [this] { start(); });
  });
}

Status Containers::ready() {
  if (adopted_) return ok_status();
  const std::lock_guard lock(adopting_);
  if (adopted_) return ok_status();
  SHOAL_TRY(adopt());
  volumes_.recover();
  adopted_ = true;
  crew_.post([this] { images_.remove_leftovers(); });
  crew_.post([this] { follow_events(); });
  return ok_status();
}

Status Containers::adopt() {
  std::vector<containerd::Container> records;
  SHOAL_TRY(containerd_.each(kListContainers, containerd::ListContainersRequest(), kListTime,
                             [&](containerd::ListContainerMessage& message) {
                               records.push_back(std::move(*message.mutable_container()));
                             }));
  // There is no streaming call for tasks, and each slow shim delays the list by two seconds. If the
  // list is too large or too late, all states are unknown, and each task is asked for by itself.
  const auto tasks = containerd_.call(kListTasks, containerd::ListTasksRequest());
  if (!tasks && tasks.error().code == ErrorClass::kUnavailable) return tasks.error();
  const containerd::Process unknown;
  std::map<std::string_view, const containerd::Process*> listed;
  if (tasks) {
    for (const containerd::Process& task : tasks->tasks()) listed[task.id()] = &task;
  }
  std::set<std::string> ids;
  for (const containerd::Container& stored : records) {
    ids.insert(stored.id());
    adopt_one(stored, tasks ? listed[stored.id()] : &unknown);
  }
  remove_leftovers(ids);
  if (!records.empty()) log::info(kLog, "found containers count={}", records.size());
  return ok_status();
}

void Containers::adopt_one(const containerd::Container& stored, const containerd::Process* listed) {
  auto record = unpack_record(stored);
  if (!record) {
    volumes_.note_unreadable(stored.id(), stored.spec().value());
    return log::warn(kLog, "ignored a container id={} error={}", stored.id(),
                     record.error().message);
  }
  const auto of = std::make_shared<Container>();
  of->record = std::move(*record);
  of->made = true;
  of->project = stored_project(stored, of->spec());
  of->process = parse_oci_process(stored.spec().value());
  of->run = 1;
  of->settled = false;
  const std::lock_guard turn(of->turn);
  {
    const std::lock_guard lock(table_.mutex());
    table_.add(of);
    report_project(*of);
  }
  execs_.processes().adopt(of);
  if (of->record.status().renaming()) restore_endpoint_names_later(of);
  if (listed != nullptr && listed->status() != containerd::UNKNOWN) return resume(of, listed);
  if (listed == nullptr && settle(of)) return;
  log::warn(kLog, "waiting for a container's shim to answer id={} name={}", of->id(),
            of->spec().name());
  settle_later(of);
}

// With the turn held. Asks containerd for the task's state, unless that state is known already.
Status Containers::settle(const Ptr& of) {
  {
    const std::lock_guard lock(table_.mutex());
    if (of->settled || of->gone) return ok_status();
  }
  containerd::GetTaskRequest request;
  request.set_container_id(of->id());
  const auto found = containerd_.call(kGetTask, request);
  if (!found && found.error().code != ErrorClass::kNotFound) return found.error();
  if (found && found->process().status() == containerd::UNKNOWN) {
    return unavailable("the state of container " + of->spec().name() +
                       " is unknown because its shim does not answer: try again");
  }
  resume(of, found ? &found->process() : nullptr);
  table_.tell(of);
  return ok_status();
}

void Containers::settle_later(const Ptr& of, Duration waited) {
  const Duration delay = kCallBackoff.after(waited);
  crew_.after(delay, [this, of, delay] {
    const std::lock_guard turn(of->turn);
    if (!settle(of)) settle_later(of, delay);
  });
}

// With the turn held. Continues from the task's real state; `task` is null when there is no task.
void Containers::resume(const Ptr& of, const containerd::Process* task) {
  std::unique_lock lock(table_.mutex());
  of->settled = true;
  const uint64_t run = of->run;
  containers::ContainerStatus& status = *of->record.mutable_status();
  if (task != nullptr && has_live_process(*task)) {
    if (status.pid() != task->pid()) {
      of->note_start(task->pid(), start_of_process(task->pid()));
      crew_.post([this, of, run] { recover_endpoints(of, run); });
    }
    status.set_state(containers::ContainerStatus::RUNNING);
    status.set_paused(task->status() != containerd::RUNNING);
    lock.unlock();
    renew_docker_sockets(of->spec(), task->pid(), places_.docker_socket, table_.directory_of(of));
    watch(of, run);
    return check_later(of, run);
  }
  status.clear_paused();
  const int64_t unseen = of->is_active() ? 0 : of->ended_since(task);
  if (unseen != 0) status.set_started_at(unseen);  // or before
  if (of->is_active() || unseen != 0) {
    // It exited while the daemon was down.
    const bool waited = status.state() == containers::ContainerStatus::RESTARTING;
    const bool known = task != nullptr && task->status() == containerd::STOPPED;
    const int32_t code = known    ? static_cast<int32_t>(task->exit_status())
                         : waited ? status.exit_code()
                                  : kLostExitCode;
    status.set_state(containers::ContainerStatus::RUNNING);
    crew_.post([this, of, run, code] { ended(of, run, code); });
    return;
  }
  const bool rebooted = status.started_at() > 0 && status.finished_at() < boot_time();
  const bool again =
      rebooted && starts_with_host(policy_of(of->spec().restart()), status.stopped());
  if (again) status.set_state(containers::ContainerStatus::RESTARTING);
  // With auto_remove, a container is also removed when its start fails.
  const bool used = task != nullptr || status.state() == containers::ContainerStatus::EXITED;
  const bool unwanted = used && of->spec().auto_remove();
  if (task == nullptr && !again && !unwanted) return;
  crew_.post([this, of, run, again, unwanted] {
    const std::lock_guard turn(of->turn);
    {
      const std::lock_guard guard(table_.mutex());
      if (of->gone || of->run != run) return;  // it was removed or started in the meantime
    }
    // Either call deletes the task of a start that was interrupted.
    (void)(unwanted ? remove_now(of) : end_task(of));
    if (again) restart_later(of, run, kFirstRestartDelay);
  });
}

// The last daemon was killed after it had started the container and before it had saved that. The
// container is on its networks, but its record lacks the endpoints.
void Containers::recover_endpoints(const Ptr& of, uint64_t run, Duration waited) {
  const std::lock_guard turn(of->turn);
  {
    const std::lock_guard lock(table_.mutex());
    if (of->run != run || !of->is_running()) return;
  }
  std::vector<common::Endpoint> endpoints;
  for (const containers::Attachment& attachment : of->spec().networks()) {
    const std::string& id = attachment.endpoint_id();
    auto found = networks_.find_endpoint(attachment.network(), id.empty() ? of->spec().name() : id);
    if (!found && found.error().code == ErrorClass::kUnavailable) {
      const Duration delay = kCallBackoff.after(waited);
      crew_.after(delay, [this, of, run, delay] { recover_endpoints(of, run, delay); });
      return;
    }
    if (!found) break;  // endpoints are listed in the order of the networks, without gaps
    endpoints.push_back(std::move(*found));
  }
  {
    const std::lock_guard lock(table_.mutex());
    of->record.mutable_status()->mutable_endpoints()->Assign(endpoints.begin(), endpoints.end());
  }
  (void)save(of);
}

}  // namespace shoal::worker
