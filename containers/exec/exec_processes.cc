#include "containers/exec/exec_processes.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <filesystem>
#include <set>
#include <utility>

#include "containers/containerd/task_calls.h"
#include "containers/exec/exec_hangup.h"
#include "containers/host/host_files.h"
#include "containers/logs/log_pipes.h"
#include "containers/oci/accounts.h"
#include "containers/spec/container_spec.h"
#include "containers/table/container.h"
#include "containers/table/emit_event.h"
#include "containers/table/paused.h"

namespace shoal::worker {
namespace {

constexpr Duration kMinDiscardDelay = std::chrono::milliseconds(10);
constexpr Duration kMaxDiscardDelay = std::chrono::seconds(1);
constexpr Duration kExecClientCheckPeriod = std::chrono::seconds(1);
constexpr int kExitedExecPipeBytes = 1 << 20;  // the most that needs no privilege
constexpr size_t kMostExecs = 1000;            // of one container, at a time
constexpr char kDiscard[] = "/dev/null";

std::string new_exec_id(char kind) {
  static std::atomic<uint64_t> number{0};
  // Those of a daemon before this one may still run.
  return kind + std::to_string(wall_now()) + "-" + std::to_string(++number);
}

bool is_exec_file(const std::string& name) {
  return name.starts_with(kUserExec) || name.starts_with(kHealthExec);
}

// Returns whether there was any output.
bool discard_pending(const std::string& pipe_path) {
  constexpr int kMaxReads = 64;  // Endless output must not hold a thread.
  const UniqueFd pipe = open_named_pipe(pipe_path, O_RDONLY);
  std::array<char, 64U << 10> chunk;
  int reads = 0;
  while (reads < kMaxReads && read(pipe.get(), chunk.data(), chunk.size()) > 0) ++reads;
  return reads > 0;
}

bool has_reader(const std::string& pipe) {
  return UniqueFd(open(pipe.c_str(), O_WRONLY | O_NONBLOCK | O_CLOEXEC)).valid();
}

// `shoal exec` reads the pipes without the daemon, and locks the output pipe while it lives.
// has_reader() cannot tell, because the shim is also a reader until the process exits.
bool is_locked_by_client(const UniqueFd& pipe) {
  return flock(pipe.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
}

// Does what a client that was killed leaves undone: reads the output and waits for the exit.
void take_over_from_lost_client(ExecProcesses& processes, Crew& crew, const ContainerPtr& of,
                                const std::string& exec, const std::string& output) {
  crew.after(kExecClientCheckPeriod, [&processes, &crew, of, exec, output] {
    const UniqueFd pipe = open_named_pipe(output, O_RDONLY);
    if (!pipe.valid()) return;  // The exec was deleted.
    if (is_locked_by_client(pipe)) {
      return take_over_from_lost_client(processes, crew, of, exec, output);
    }
    processes.discard_output(of, exec);
    processes.wait(of, exec, [](const Result<int32_t>&) {});
  });
}

}  // namespace

Result<std::string> ExecProcesses::prepare(const ContainerPtr& of,
                                           const containers::ExecRequest& request,
                                           containers::ExecResponse& response, char kind,
                                           const streams::Exec* recorded) {
  OciProcess process;
  uint32_t pid = 0;
  std::string abandoned;
  {
    const std::lock_guard lock(table_.mutex());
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
  if (!abandoned.empty()) forget(of, abandoned);
  process.args.assign(request.command().begin(), request.command().end());
  process.env = exec_environment(std::move(process.env), of->spec(), request);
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
  const std::string base = table_.io_of(of) + id;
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
    forget(of, id);
    return made.error();
  }
  const std::lock_guard lock(table_.mutex());
  of->execs[id].detached = request.detach();
  return id;
}

void ExecProcesses::detach(const ContainerPtr& of, const std::string& exec, Waiter waiter) {
  const std::lock_guard lock(table_.mutex());
  if (waiter) of->execs[exec].waiters.push_back(std::move(waiter));
  const auto process = of->execs.find(exec);
  if (process != of->execs.end()) process->second.detached = true;
}

Status ExecProcesses::start(const ContainerPtr& of, const std::string& exec) {
  containerd::StartRequest start;
  start.set_container_id(of->id());
  start.set_exec_id(exec);
  const std::string output = table_.io_of(of) + exec + ".out";
  const bool has_client = is_locked_by_client(open_named_pipe(output, O_RDONLY));
  // If `runc exec` is frozen halfway, the shim stops answering, and cannot even unpause.
  const auto started = [&]() -> Result<containerd::StartResponse> {
    const std::shared_lock freezer(of->freezer_lock);
    {
      const std::lock_guard lock(table_.mutex());
      SHOAL_TRY(require_unpaused(of->record, "exec"));
    }
    return containerd_.call(kStartTask, start);
  }();
  if (!started) {
    forget(of, exec);
    return start_error(started.error());
  }
  {
    const std::lock_guard lock(table_.mutex());
    const auto found = of->execs.find(exec);
    if (found != of->execs.end()) found->second.started = true;
    if (ExecTable::Entry* const entry = exec_table_.find(exec_id_of(exec))) {
      entry->exec.set_running(true);
      entry->exec.set_pid(started->pid());
    }
  }
  watch(of, exec);
  if (has_client) take_over_from_lost_client(*this, crew_, of, exec, output);
  return ok_status();
}

void ExecProcesses::watch(const ContainerPtr& of, const std::string& exec) {
  watch_exit(containerd_, crew_, of->id(), exec,
             [this, of, exec](int32_t code) { ended(of, exec, code); });
}

// `exec` is a copy, because `done` may destroy the request that holds it.
// NOLINTNEXTLINE(performance-unnecessary-value-param)
void ExecProcesses::wait(const ContainerPtr& of, std::string exec, const Waiter& done) {
  std::optional<int32_t> code;
  bool known = false;
  {
    const std::lock_guard lock(table_.mutex());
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
    if (known) forget(of, exec);
    return;
  }
  // Of a daemon before this one: containerd knows it still.
  if (!known) watch(of, exec);
}

bool ExecProcesses::has_exited(const ContainerPtr& of, const std::string& exec) const {
  const std::lock_guard lock(table_.mutex());
  const auto process = of->execs.find(exec);
  return process == of->execs.end() || process->second.exit_code.has_value();
}

void ExecProcesses::kill(const ContainerPtr& of, const std::string& exec) {
  (void)signal_process(containerd_, of->id(), exec, lifecycle::kSigKill,
                       false);  // It may have exited.
}

void ExecProcesses::ended(const ContainerPtr& of, const std::string& exec, int32_t exit_code) {
  std::vector<Waiter> waiters;
  const std::string id = exec_id_of(exec);
  if (!id.empty()) make_room_for_output(of, exec);
  {
    const std::lock_guard lock(table_.mutex());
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
  if (health_check) forget(of, exec);
  for (const auto& waiter : waiters) waiter(exit_code);
  if (!health_check) forget(of, exec);
}

void ExecProcesses::forget(const ContainerPtr& of, const std::string& exec) {
  containerd::DeleteProcessRequest request;
  request.set_container_id(of->id());
  request.set_exec_id(exec);
  (void)containerd_.call(kDeleteProcess, request);  // it may have gone with its container
  for (const char* pipe : {".in", ".out", ".err", kHangupMarker}) {
    unlink((table_.io_of(of) + exec + pipe).c_str());
  }
  const std::lock_guard lock(table_.mutex());
  of->execs.erase(exec);
}

// Deleting a process discards the output that the shim cannot copy within two seconds. So the
// pipes must have room for all that the process left behind, however slowly its client reads.
void ExecProcesses::make_room_for_output(const ContainerPtr& of, const std::string& exec) const {
  for (const char* suffix : {".out", ".err"}) {
    const UniqueFd pipe = open_named_pipe(table_.io_of(of) + exec + suffix, O_RDONLY);
    if (pipe.valid()) fcntl(pipe.get(), F_SETPIPE_SZ, kExitedExecPipeBytes);
  }
}

// The shim is also a reader of the pipes, so a process whose client has left would block on them.
// They are polled, so that such processes do not each occupy a thread.
void ExecProcesses::discard_output(const ContainerPtr& of, const std::string& exec,
                                   Duration waited) {
  {
    const std::lock_guard lock(table_.mutex());
    const auto process = of->execs.find(exec);
    if (process == of->execs.end() || process->second.exit_code || !of->is_running()) return;
    if (waited == Duration::zero() && std::exchange(process->second.discarding, true)) return;
  }
  const bool out = discard_pending(table_.io_of(of) + exec + ".out");
  const bool err = discard_pending(table_.io_of(of) + exec + ".err");
  const Duration delay =
      out || err ? kMinDiscardDelay : std::clamp(waited * 2, kMinDiscardDelay, kMaxDiscardDelay);
  crew_.after(delay, [this, of, exec, delay] { discard_output(of, exec, delay); });
}

std::vector<UniqueFd> ExecProcesses::open_output_pipes(const std::string& container_id) const {
  std::vector<UniqueFd> pipes;
  const std::string directory = table_.directory() + "/" + container_id + "/io";
  std::error_code error;
  for (std::filesystem::directory_iterator it(directory, error), end; !error && it != end;
       it.increment(error)) {
    const std::string name = it->path().filename();
    if (is_exec_file(name) && (name.ends_with(".out") || name.ends_with(".err"))) {
      pipes.push_back(open_named_pipe(it->path(), O_RDONLY));
    }
  }
  return pipes;
}

// containerd cannot list execs, but each has pipes in io/ that are named after it.
void ExecProcesses::adopt(const ContainerPtr& of) {
  std::set<std::string> execs;
  std::error_code error;
  for (std::filesystem::directory_iterator it(table_.io_of(of), error), end; !error && it != end;
       it.increment(error)) {
    const std::string name = it->path().filename();
    if (is_exec_file(name)) execs.insert(name.substr(0, name.find('.')));
  }
  for (const std::string& exec : execs) crew_.post([this, of, exec] { reap(of, exec); });
}

// Deletes an exec of an earlier daemon once it has ended and its client has left. A user's process
// runs on, unless its client depended on that daemon. A health check is killed, because nobody
// reads its output or enforces its timeout.
void ExecProcesses::reap(const ContainerPtr& of, const std::string& exec, Duration waited) {
  const auto again = [this, of, exec, waited] {
    retry_later(crew_, waited, [this, of, exec](Duration delay) { reap(of, exec, delay); });
  };
  containerd::GetTaskRequest request;
  request.set_container_id(of->id());
  request.set_exec_id(exec);
  const auto found = containerd_.call(kGetTask, request);
  if (!found) {
    return found.error().code == ErrorClass::kNotFound ? forget(of, exec) : again();
  }
  const containerd::TaskStatus state = found->process().status();
  const bool health_check = exec.starts_with(kHealthExec);
  if (state == containerd::STOPPED || state == containerd::CREATED) {
    const bool has_client = !health_check && has_reader(table_.io_of(of) + exec + ".out");
    return has_client ? again() : forget(of, exec);
  }
  if (health_check) kill(of, exec);
  if (pipe_exists(table_.io_of(of) + exec + kHangupMarker)) {
    hang_up_exec(containerd_, crew_, of->id(), exec);
  }
  containerd_.wait(of->id(), exec, [again](const Result<containerd::WaitResponse>&) { again(); });
}

void ExecProcesses::fail_waiters(const Error& error) {
  std::vector<Waiter> waiters;
  {
    const std::lock_guard lock(table_.mutex());
    for (const auto& [id, of] : table_.all()) {
      for (auto& [exec, process] : of->execs) {
        std::ranges::move(std::exchange(process.waiters, {}), std::back_inserter(waiters));
      }
    }
  }
  for (const Waiter& waiter : waiters) waiter(error);
}

}  // namespace shoal::worker
