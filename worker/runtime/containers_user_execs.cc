// The execs of users, which exec_table.h records; see containers.h.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "worker/runtime/container.h"
#include "worker/runtime/containers.h"
#include "worker/runtime/emit_event.h"
#include "worker/runtime/logs/log_pipes.h"

namespace shoal::worker {
namespace {

constexpr Duration kMinDiscardDelay = std::chrono::milliseconds(10);
constexpr Duration kMaxDiscardDelay = std::chrono::seconds(1);
constexpr int kExitedExecPipeBytes = 1 << 20;  // the most that needs no privilege

Error no_such_exec(const std::string& id) {
  return not_found("No such exec instance: " + id.substr(0, 128));
}

void emit_exec_event(const containers::Container& container, const std::string& action,
                     const streams::Exec& exec) {
  std::string text = action + ":";
  for (const std::string& word : exec.process().command()) text += " " + word;
  emit_event(container, std::move(text), {{"execID", exec.id()}});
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

}  // namespace

Result<Containers::Ptr> Containers::exec_target(const std::string& reference) {
  const Ptr of = SHOAL_TRY(find(reference));
  {
    const std::lock_guard lock(mutex_);
    SHOAL_TRY(check_responsive(*of, "exec"));
  }
  return running(reference);
}

Result<streams::CreateExecResponse> Containers::create_exec(
    const streams::CreateExecRequest& request) {
  if (request.exec().process().command().empty()) {
    return invalid_argument("No exec command specified");
  }
  const Ptr of = SHOAL_TRY(exec_target(request.exec().process().container()));
  streams::Exec exec = request.exec();
  exec.set_id(new_id());
  exec.mutable_process()->set_container(of->id());
  exec.clear_running();
  exec.clear_exit_code();
  exec.clear_pid();
  streams::CreateExecResponse response;
  response.set_id(exec.id());
  const std::lock_guard lock(mutex_);
  exec_table_.add(exec);
  emit_exec_event(of->record, "exec_create", exec);
  return response;
}

// Creates the process of a recorded exec. `response.exec` is set only if this call has claimed it.
Status Containers::claim_exec(const streams::PrepareExecRequest& request,
                              streams::PrepareExecResponse& response) {
  streams::InspectExecRequest inspect;
  inspect.set_id(request.id());
  const std::string container = SHOAL_TRY(inspect_exec(inspect)).exec().process().container();
  const Ptr of = SHOAL_TRY(exec_target(container));
  {
    const std::lock_guard lock(mutex_);
    ExecTable::Entry* const entry = exec_table_.find(request.id());
    if (entry == nullptr) return no_such_exec(request.id());
    if (std::exchange(entry->prepared, true)) {
      return conflict("Exec command " + request.id() +
                      (entry->exec.has_exit_code() ? " has already run" : " is already running"));
    }
    if (request.has_size()) *entry->exec.mutable_size() = request.size();
    entry->exec.mutable_process()->set_detach(request.detach());
    *response.mutable_exec() = entry->exec;
    emit_exec_event(of->record, "exec_start", entry->exec);
  }
  const auto prepared = prepare_exec(of, response.exec().process(), *response.mutable_pipes(),
                                     kUserExec, &response.exec());
  if (prepared) return ok_status();
  const std::lock_guard lock(mutex_);
  exec_table_.finish(request.id(), kExecNotStarted);
  return prepared.error();
}

Result<streams::PrepareExecResponse> Containers::prepare_recorded_exec(
    const streams::PrepareExecRequest& request) {
  streams::PrepareExecResponse response;
  if (const Status claimed = claim_exec(request, response); !claimed) {
    if (!response.has_exec()) return claimed.error();
    response.set_error(claimed.error().message);
    return response;
  }
  const Ptr of = SHOAL_TRY(find(response.exec().process().container()));
  SHOAL_TRY(with_shared_pipes(response.pipes()));
  const std::lock_guard lock(mutex_);
  // The table keeps the exit code, so the process can be deleted as soon as it exits.
  const auto process = of->execs.find(response.pipes().exec());
  if (process != of->execs.end()) process->second.detached = true;
  return response;
}

Result<containers::ExecResponse> Containers::exec(const containers::ExecRequest& request) {
  streams::CreateExecRequest create;
  *create.mutable_exec()->mutable_process() = request;
  create.mutable_exec()->set_attach_stdout(!request.detach());
  create.mutable_exec()->set_attach_stderr(!request.detach());
  streams::PrepareExecRequest prepare;
  prepare.set_id(SHOAL_TRY(create_exec(create)).id());
  prepare.set_detach(request.detach());
  streams::PrepareExecResponse response;
  SHOAL_TRY(claim_exec(prepare, response));
  return with_shared_pipes(response.pipes());
}

Result<streams::InspectExecResponse> Containers::inspect_exec(
    const streams::InspectExecRequest& request) {
  const std::lock_guard lock(mutex_);
  const ExecTable::Entry* const entry = exec_table_.find(request.id());
  if (entry == nullptr) return no_such_exec(request.id());
  streams::InspectExecResponse response;
  *response.mutable_exec() = entry->exec;
  containers::ExecRequest& process = *response.mutable_exec()->mutable_process();
  process.clear_env();
  const auto container = containers_.find(process.container());
  if (process.user().empty() && container != containers_.end()) {
    process.set_user(container->second->spec().user());
  }
  return response;
}

Result<streams::ResizeExecResponse> Containers::resize_exec(
    const streams::ResizeExecRequest& request) {
  std::unique_lock lock(mutex_);
  ExecTable::Entry* const entry = exec_table_.find(request.id());
  if (entry == nullptr) return no_such_exec(request.id());
  *entry->exec.mutable_size() = request.size();  // An exec that has not started gets it then.
  const bool runs = entry->exec.running();
  const std::string container = entry->exec.process().container();
  lock.unlock();
  const Ptr of = SHOAL_TRY(running(container));
  if (!runs) return streams::ResizeExecResponse();
  const streams::TerminalSize& size = request.size();
  const Status resized = resize_terminal(of, kUserExec + request.id(), size.height(), size.width());
  // The process may exit at any time, and its client should not report an error for that.
  if (!resized && resized.error().code == ErrorClass::kUnavailable) return resized.error();
  return streams::ResizeExecResponse();
}

// Deleting a process discards the output that the shim cannot copy within two seconds. So the
// pipes must have room for all that the process left behind, however slowly its client reads.
void Containers::make_room_for_exec_output(const Ptr& of, const std::string& exec) const {
  for (const char* suffix : {".out", ".err"}) {
    const UniqueFd pipe = open_named_pipe(io_of(of) + exec + suffix, O_RDONLY);
    if (pipe.valid()) fcntl(pipe.get(), F_SETPIPE_SZ, kExitedExecPipeBytes);
  }
}

// The shim is also a reader of the pipes, so a process whose client has left would block on them.
// They are polled, so that such processes do not each occupy a thread.
void Containers::discard_exec_output(const Ptr& of, const std::string& exec, Duration waited) {
  {
    const std::lock_guard lock(mutex_);
    const auto process = of->execs.find(exec);
    if (process == of->execs.end() || process->second.exit_code || !of->is_running()) return;
    if (waited == Duration::zero() && std::exchange(process->second.discarding, true)) return;
  }
  const bool out = discard_pending(io_of(of) + exec + ".out");
  const bool err = discard_pending(io_of(of) + exec + ".err");
  const Duration delay =
      out || err ? kMinDiscardDelay : std::clamp(waited * 2, kMinDiscardDelay, kMaxDiscardDelay);
  crew_.after(delay, [this, of, exec, delay] { discard_exec_output(of, exec, delay); });
}

}  // namespace shoal::worker
