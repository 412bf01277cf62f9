#include "containers/exec/execs.h"

#include <utility>

#include "containers/containerd/task_calls.h"
#include "containers/table/container.h"
#include "containers/table/emit_event.h"
#include "containers/table/paused.h"

namespace shoal::worker {
namespace {

Error no_such_exec(const std::string& id) {
  return not_found("No such exec instance: " + id.substr(0, 128));
}

void emit_exec_event(const containers::Container& container, const std::string& action,
                     const streams::Exec& exec) {
  std::string text = action + ":";
  for (const std::string& word : exec.process().command()) text += " " + word;
  emit_event(container, std::move(text), {{"execID", exec.id()}});
}

}  // namespace

Result<ContainerPtr> Execs::exec_target(const std::string& reference) {
  const ContainerPtr of = SHOAL_TRY(table_.find(reference));
  {
    const std::lock_guard lock(table_.mutex());
    SHOAL_TRY(check_responsive(of->record, "exec"));
  }
  return table_.running(reference);
}

Result<streams::CreateExecResponse> Execs::create(const streams::CreateExecRequest& request) {
  streams::CreateExecResponse response;
  response.set_id(new_id());
  streams::Exec exec = request.exec();
  exec.set_id(response.id());
  SHOAL_TRY(add(std::move(exec)));
  return response;
}

Status Execs::add(streams::Exec exec) {
  if (exec.process().command().empty()) return invalid_argument("No exec command specified");
  const ContainerPtr of = SHOAL_TRY(exec_target(exec.process().container()));
  exec.mutable_process()->set_container(of->id());
  exec.clear_running();
  exec.clear_exit_code();
  exec.clear_pid();
  const std::lock_guard lock(table_.mutex());
  if (exec_table_.find(exec.id()) != nullptr) return conflict("the exec already exists");
  exec_table_.add(exec);
  emit_exec_event(of->record, "exec_create", exec);
  return ok_status();
}

// Creates the process of a recorded exec. `response.exec` is set only if this call has claimed it.
Status Execs::claim_exec(const streams::PrepareExecRequest& request,
                         streams::PrepareExecResponse& response) {
  streams::InspectExecRequest query;
  query.set_id(request.id());
  const std::string container = SHOAL_TRY(inspect(query)).exec().process().container();
  const ContainerPtr of = SHOAL_TRY(exec_target(container));
  {
    const std::lock_guard lock(table_.mutex());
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
  const auto prepared = processes_.prepare(of, response.exec().process(), *response.mutable_pipes(),
                                           kUserExec, &response.exec());
  if (prepared) return ok_status();
  const std::lock_guard lock(table_.mutex());
  exec_table_.finish(request.id(), kExecNotStarted);
  return prepared.error();
}

Result<streams::PrepareExecResponse> Execs::prepare(const streams::PrepareExecRequest& request) {
  streams::PrepareExecResponse response;
  if (const Status claimed = claim_exec(request, response); !claimed) {
    if (!response.has_exec()) return claimed.error();
    response.set_error(claimed.error().message);
    return response;
  }
  const ContainerPtr of = SHOAL_TRY(table_.find(response.exec().process().container()));
  SHOAL_TRY(places_.with_shared_pipes(response.pipes()));
  // The table keeps the exit code, so the process can be deleted as soon as it exits.
  processes_.detach(of, response.pipes().exec());
  return response;
}

Result<containers::ExecResponse> Execs::exec(const containers::ExecRequest& request) {
  streams::CreateExecRequest creation;
  *creation.mutable_exec()->mutable_process() = request;
  creation.mutable_exec()->set_attach_stdout(!request.detach());
  creation.mutable_exec()->set_attach_stderr(!request.detach());
  streams::PrepareExecRequest preparation;
  preparation.set_id(SHOAL_TRY(create(creation)).id());
  preparation.set_detach(request.detach());
  streams::PrepareExecResponse response;
  SHOAL_TRY(claim_exec(preparation, response));
  return places_.with_shared_pipes(response.pipes());
}

Result<containers::StartExecResponse> Execs::start(const containers::StartExecRequest& request) {
  const std::string id = exec_id_of(request.exec());
  const auto not_started = [&](const Error& error) {
    const std::lock_guard lock(table_.mutex());
    const ExecTable::Entry* const entry = exec_table_.find(id);
    if (entry != nullptr && !entry->exec.running()) exec_table_.finish(id, kExecNotStarted);
    return error;
  };
  const Result<ContainerPtr> target = table_.running(request.container());
  if (!target) return not_started(target.error());
  const Status started = processes_.start(*target, request.exec());
  if (!started) return not_started(started.error());
  return containers::StartExecResponse();
}

Result<streams::InspectExecResponse> Execs::inspect(const streams::InspectExecRequest& request) {
  const std::lock_guard lock(table_.mutex());
  const ExecTable::Entry* const entry = exec_table_.find(request.id());
  if (entry == nullptr) return no_such_exec(request.id());
  streams::InspectExecResponse response;
  *response.mutable_exec() = entry->exec;
  containers::ExecRequest& process = *response.mutable_exec()->mutable_process();
  process.clear_env();
  const ContainerPtr container = table_.get(process.container());
  if (process.user().empty() && container != nullptr) {
    process.set_user(container->spec().user());
  }
  return response;
}

Result<streams::ResizeExecResponse> Execs::resize(const streams::ResizeExecRequest& request) {
  std::unique_lock lock(table_.mutex());
  ExecTable::Entry* const entry = exec_table_.find(request.id());
  if (entry == nullptr) return no_such_exec(request.id());
  *entry->exec.mutable_size() = request.size();  // An exec that has not started gets it then.
  const bool runs = entry->exec.running();
  const std::string container = entry->exec.process().container();
  lock.unlock();
  const ContainerPtr of = SHOAL_TRY(exec_target(container));
  if (!runs) return streams::ResizeExecResponse();
  const streams::TerminalSize& size = request.size();
  const Status resized =
      resize_terminal(containerd_, of->id(), kUserExec + request.id(), size.height(), size.width());
  // The process may exit at any time, and its client should not report an error for that.
  if (!resized && resized.error().code == ErrorClass::kUnavailable) return resized.error();
  return streams::ResizeExecResponse();
}

}  // namespace shoal::worker
