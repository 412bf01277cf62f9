// Further processes in a running container; see containers.h.
#include <unistd.h>

#include <algorithm>
#include <atomic>

#include "worker/runtime/container.h"
#include "worker/runtime/containerd/accounts.h"
#include "worker/runtime/containerd/container_spec.h"
#include "worker/runtime/containerd/host_files.h"
#include "worker/runtime/containers.h"
#include "worker/runtime/emit_event.h"
#include "worker/runtime/paused.h"

namespace shoal::worker {
namespace {

constexpr size_t kMostExecs = 1000;  // of one container, at a time
constexpr int32_t kLostExitCode = 255;
constexpr char kDiscard[] = "/dev/null";

std::string new_exec_id(char kind) {
  static std::atomic<uint64_t> number{0};
  // Those of a daemon before this one may still run.
  return kind + std::to_string(wall_now()) + "-" + std::to_string(++number);
}

}  // namespace

Result<std::string> Containers::prepare_exec(const Ptr& of, const containers::ExecRequest& request,
                                             containers::ExecResponse& response, char kind,
                                             const streams::Exec* recorded) {
  OciProcess process;
  uint32_t pid = 0;
  std::string abandoned;
  {
    const std::lock_guard lock(mutex_);
    if (of->execs.size() >= kMostExecs) {
      // The client of the oldest idle exec is the most likely to be gone.
      const auto idle = std::ranges::min_element(of->execs, {}, [](const auto& each) {
        return std::pair(!each.second.is_idle(), each.second.created);
      });
      if (!idle->second.is_idle()) {
        return resource_exhausted("too many exec processes in container " + of->spec().name() +
                                  ": wait for one to exit");
      }
      abandoned = of->execs.extract(idle).key();
    }
    process = of->process;
    pid = of->record.status().pid();
  }
  if (!abandoned.empty()) forget_exec(of, abandoned);
  process.args.assign(request.command().begin(), request.command().end());
  if (request.tty()) process.env = merge_env(std::move(process.env), {"TERM=xterm"});
  process.env = merge_env(std::move(process.env), {request.env().begin(), request.env().end()});
  if (!request.working_dir().empty()) process.cwd = request.working_dir();
  process.terminal = request.tty();
  if (recorded != nullptr) {
    process.terminal_height = recorded->size().height();
    process.terminal_width = recorded->size().width();
  }
  if (request.privileged()) {
    process.capabilities =
        available_capabilities(SHOAL_TRY(capabilities({}, {}, true)), bounding_capabilities());
  }
  if (!request.user().empty()) {
    const std::string root = "/proc/" + std::to_string(pid) + "/root";
    process.user = SHOAL_TRY(resolve_user(request.user(), read_in_root(root, "etc/passwd"),
                                          read_in_root(root, "etc/group")));
    SHOAL_TRY(add_groups(of->spec(), read_in_root(root, "etc/group"), process.user));
  }
  const std::string id = recorded != nullptr ? kind + recorded->id() : new_exec_id(kind);
  containerd::ExecProcessRequest exec;
  exec.set_container_id(of->id());
  exec.set_exec_id(id);
  exec.set_terminal(request.tty());
  exec.mutable_spec()->set_type_url(kOciProcessType);
  exec.mutable_spec()->set_value(render_oci_process(process));
  const std::string base = directory_of(of) + "/io/" + id;
  if (request.detach()) {
    // Nobody opens this pipe. containerd cannot list execs, so the next daemon finds them by
    // theirs.
    SHOAL_TRY(make_pipe(base + ".out"));
    // Without a destination, containerd gives the process a read-only /dev/null, and writes fail.
    exec.set_stdout(kDiscard);
    if (!request.tty()) exec.set_stderr(kDiscard);
  } else {
    const auto pipe = [&](const char* name) -> Result<std::string> {
      SHOAL_TRY(make_pipe(base + name));
      return base + name;
    };
    if (request.open_stdin()) exec.set_stdin(SHOAL_TRY(pipe(".in")));
    exec.set_stdout(SHOAL_TRY(pipe(".out")));
    if (!request.tty()) exec.set_stderr(SHOAL_TRY(pipe(".err")));
    response.set_stdin(exec.stdin());
    response.set_stdout(exec.stdout());
    response.set_stderr(exec.stderr());
  }
  response.set_exec(id);
  if (const auto made = containerd_.call(kExecProcess, exec); !made) {
    forget_exec(of, id);
    return made.error();
  }
  const std::lock_guard lock(mutex_);
  of->execs[id].detached = request.detach();
  return id;
}

Result<containers::StartExecResponse> Containers::start_exec(
    const containers::StartExecRequest& request) {
  const std::string id = exec_id_of(request.exec());
  const auto not_started = [&](const Error& error) {
    const std::lock_guard lock(mutex_);
    const ExecTable::Entry* const entry = exec_table_.find(id);
    if (entry != nullptr && !entry->exec.running()) exec_table_.finish(id, kExecNotStarted);
    return error;
  };
  const Result<Ptr> target = running(request.container());
  if (!target) return not_started(target.error());
  const Ptr& of = *target;
  containerd::StartRequest start;
  start.set_container_id(of->id());
  start.set_exec_id(request.exec());
  // If `runc exec` is frozen halfway, the shim stops answering, and cannot even unpause.
  const auto started = [&]() -> Result<containerd::StartResponse> {
    const std::shared_lock freezer(of->freezer_lock);
    {
      const std::lock_guard lock(mutex_);
      SHOAL_TRY(require_unpaused(of->record, "exec"));
    }
    return containerd_.call(kStartTask, start);
  }();
  if (!started) {
    forget_exec(of, request.exec());
    return not_started(start_error(started.error()));
  }
  {
    const std::lock_guard lock(mutex_);
    const auto found = of->execs.find(request.exec());
    if (found != of->execs.end()) found->second.started = true;
    if (ExecTable::Entry* const entry = exec_table_.find(id)) {
      entry->exec.set_running(true);
      entry->exec.set_pid(started->pid());
    }
  }
  watch_exec(of, request.exec());
  return containers::StartExecResponse();
}

void Containers::watch_exec(const Ptr& of, const std::string& exec, Duration waited) {
  const Duration delay = kCallBackoff.after(waited);
  containerd_.wait(of->id(), exec, [=, this](const Result<containerd::WaitResponse>& ended) {
    // Other errors say nothing about the process. It is not found once its container has ended.
    if (!ended && ended.error().code != ErrorClass::kNotFound) {
      crew_.after(delay, [this, of, exec, delay] { watch_exec(of, exec, delay); });
      return;
    }
    const int32_t code = ended ? static_cast<int32_t>(ended->exit_status()) : kLostExitCode;
    crew_.post([this, of, exec, code] { exec_ended(of, exec, code); });
  });
}

// `exec` is a copy: who asked may be gone once he is answered.
void Containers::wait_for_exec(const Ptr& of, std::string exec, const Done<int32_t>& done) {
  std::optional<int32_t> code;
  bool known = false;
  {
    const std::lock_guard lock(mutex_);
    known = of->execs.contains(exec);
    const ExecTable::Entry* const entry = exec_table_.find(exec_id_of(exec));
    if (!known && entry != nullptr && entry->exec.has_exit_code()) {
      code = entry->exec.exit_code();
    } else {
      Exec& process = of->execs[exec];
      code = process.exit_code;
      if (!code) process.waiters.push_back(done);
    }
  }
  if (code) {
    done(*code);
    if (known) forget_exec(of, exec);
    return;
  }
  // Of a daemon before this one: containerd knows it still.
  if (!known) watch_exec(of, exec);
}

void Containers::exec_ended(const Ptr& of, const std::string& exec, int32_t exit_code) {
  std::vector<Done<int32_t>> waiters;
  const std::string id = exec_id_of(exec);
  if (!id.empty()) make_room_for_exec_output(of, exec);
  {
    const std::lock_guard lock(mutex_);
    if (exec_table_.finish(id, exit_code)) {
      emit_event(of->record, "exec_die", {{"execID", id}, {"exitCode", std::to_string(exit_code)}});
    }
    const auto found = of->execs.find(exec);
    if (found == of->execs.end()) return;
    found->second.exit_code = exit_code;
    std::swap(waiters, found->second.waiters);
    // Who reads what it said asks for its end afterwards: until then that must not be cut off.
    if (waiters.empty() && !found->second.detached) return;
  }
  // Deleting the process waits until the shim has copied its output, which a health check reports.
  // A user's client reads the pipes to their end, so it need not wait for the deletion.
  const bool health_check = exec.starts_with(kHealthExec);
  if (health_check) forget_exec(of, exec);
  for (const auto& waiter : waiters) waiter(exit_code);
  if (!health_check) forget_exec(of, exec);
}

void Containers::forget_exec(const Ptr& of, const std::string& exec) {
  containerd::DeleteProcessRequest request;
  request.set_container_id(of->id());
  request.set_exec_id(exec);
  (void)containerd_.call(kDeleteProcess, request);  // it may have gone with its container
  for (const char* pipe : {".in", ".out", ".err"}) {
    unlink((directory_of(of) + "/io/" + exec + pipe).c_str());
  }
  const std::lock_guard lock(mutex_);
  of->execs.erase(exec);
}

}  // namespace shoal::worker
