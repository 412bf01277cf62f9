#include "containers/exec/container_streams.h"

#include <fcntl.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>

#include "base/runtime/files.h"
#include "containers/containerd/task_calls.h"
#include "containers/host/host_files.h"
#include "containers/logs/log_pipes.h"
#include "containers/logs/log_settings.h"
#include "containers/logs/logger_command.h"
#include "containers/table/container.h"
#include "containers/table/emit_event.h"
#include "containers/table/paused.h"

namespace shoal::worker {
namespace {

// The output ends before the exit is published. The lifecycle removes a run's pipes and publishes
// its end in one turn, so a pipe that still exists belongs to the current run.
void await_published_exit(ContainerTable& table, const ContainerPtr& of, const std::string& pipe) {
  // The process may run on, for example if shoal-log was killed.
  constexpr std::chrono::seconds kExitReportTime{30};
  std::unique_lock turn(of->turn);
  if (!pipe_exists(pipe)) return;
  const uint64_t run = of->run;
  turn.unlock();
  table.wait_for_end(of, run, kExitReportTime);
}

}  // namespace

Status ContainerStreams::connect(const ContainerPtr& of, containerd::CreateTaskRequest& request) {
  const containers::ContainerSpec& spec = of->spec();
  const std::string io = table_.io_of(of);
  for (const char* name : {kDirectStdoutPipe, kDirectStderrPipe}) unlink((io + name).c_str());
  SHOAL_TRY(write_logger_config(places_, of->record));
  request.set_terminal(spec.tty());
  if (spec.open_stdin()) {
    // The shim itself is a writer of this pipe until close_input().
    request.set_stdin(io + kStdinPipe);
    SHOAL_TRY(make_pipe(request.stdin()));
  }
  if (needs_logger_hook(spec)) {
    request.set_stdout(io + kHookStdoutPipe);
    request.set_stderr(io + kHookStderrPipe);
    SHOAL_TRY(make_pipe(request.stdout()));
    return make_pipe(request.stderr());
  }
  request.set_stdout(logger_url(places_, of->record));
  request.set_stderr(request.stdout());
  return ok_status();
}

Status ContainerStreams::before_start(const ContainerPtr& of) {
  const containers::ContainerSpec& spec = of->spec();
  if (!spec.tty() || spec.console_height() == 0 || spec.console_width() == 0) return ok_status();
  return resize_terminal(containerd_, of->id(), "", spec.console_height(), spec.console_width());
}

void ContainerStreams::after_start(const ContainerPtr& of) {
  if (of->closed_input.valid()) (void)close_shim_input(containerd_, of->id(), "");
}

void ContainerStreams::hang_up_clients(const ContainerPtr& of) {
  const std::string io = table_.io_of(of);
  std::error_code error;
  for (std::filesystem::directory_iterator it(io + kAttachedDirectory, error), end;
       !error && it != end; it.increment(error)) {
    hang_up_pipe(it->path());
  }
  unlink((io + kStdinPipe).c_str());
  of->closed_input = UniqueFd();
}

Result<containers::AttachResponse> ContainerStreams::add_client(const ContainerPtr& of) {
  const containers::ContainerSpec& spec = of->spec();
  const std::string io = table_.io_of(of);
  std::unique_lock lock(table_.mutex());
  const bool runs = of->is_running();
  lock.unlock();
  const bool direct = runs && pipe_exists(io + kDirectStdoutPipe);
  // 0.1.0 gave no input to a container that had a log and no terminal.
  const bool without_input = runs && !direct && !spec.tty() && !pipe_exists(io + kHookStdoutPipe);
  containers::AttachResponse pipes;
  pipes.set_tty(spec.tty());
  if (spec.open_stdin() && !without_input) pipes.set_stdin(io + kStdinPipe);
  static std::atomic<uint64_t> number{0};
  const std::string own =
      io + kAttachedDirectory + "/" + std::to_string(wall_now()) + "-" + std::to_string(++number);
  pipes.set_stdout(direct ? io + kDirectStdoutPipe : own + ".out");
  if (!spec.tty()) pipes.set_stderr(direct ? io + kDirectStderrPipe : own + ".err");
  SHOAL_TRY(make_directories(io + kAttachedDirectory));
  for (const std::string& pipe : {pipes.stdin(), pipes.stdout(), pipes.stderr()}) {
    if (!pipe.empty()) SHOAL_TRY(make_pipe(pipe));
  }
  return places_.with_shared_pipes(std::move(pipes));
}

Result<containers::AttachResponse> ContainerStreams::attach(
    const containers::AttachRequest& request) {
  const ContainerPtr of = SHOAL_TRY(table_.find(request.container()));
  const std::lock_guard turn(of->turn);
  SHOAL_TRY(table_.running(of->id()));
  {
    const std::lock_guard lock(table_.mutex());
    SHOAL_TRY(check_responsive(of->record, "attach"));
  }
  containers::AttachResponse pipes = SHOAL_TRY(add_client(of));
  const std::lock_guard lock(table_.mutex());
  emit_event(of->record, "attach");
  return pipes;
}

Result<streams::OpenAttachResponse> ContainerStreams::open_attach(
    const streams::OpenAttachRequest& request) {
  const ContainerPtr of = SHOAL_TRY(table_.find(request.container()));
  SHOAL_TRY(table_.settle(of));
  const std::lock_guard turn(of->turn);
  {
    const std::lock_guard lock(table_.mutex());
    if (of->gone) return no_such_container(request.container());
    SHOAL_TRY(check_responsive(of->record, "attach"));
  }
  streams::OpenAttachResponse response;
  if (!request.logs_only()) *response.mutable_pipes() = SHOAL_TRY(add_client(of));
  const std::lock_guard lock(table_.mutex());
  response.set_container(of->id());
  response.mutable_pipes()->set_tty(of->spec().tty());
  response.set_stdin_once(of->spec().stdin_once());
  emit_event(of->record, "attach");
  return response;
}

Result<streams::CloseAttachResponse> ContainerStreams::close_attach(
    const streams::CloseAttachRequest& request) {
  const ContainerPtr of = SHOAL_TRY(table_.find(request.container()));
  if (!request.exec().empty()) processes_.discard_output(of, request.exec());
  if (request.await_exit()) await_published_exit(table_, of, request.pipes().stdout());
  const std::string own = table_.io_of(of) + kAttachedDirectory + "/";
  for (const std::string& pipe : {request.pipes().stdout(), request.pipes().stderr()}) {
    if (pipe.starts_with(own) && pipe.find('/', own.size()) == pipe.npos) unlink(pipe.c_str());
  }
  const std::lock_guard lock(table_.mutex());
  if (request.detach_keys() && request.exec().empty()) {
    emit_event(of->record, "detach");
  } else if (request.detach_keys()) {
    emit_event(of->record, "exec_detach", {{"execID", exec_id_of(request.exec())}});
  }
  return streams::CloseAttachResponse();
}

Result<containers::CloseInputResponse> ContainerStreams::close_input(
    const containers::CloseInputRequest& request) {
  const ContainerPtr of = SHOAL_TRY(table_.find(request.container()));
  std::unique_lock turn(of->turn, std::defer_lock);
  if (request.exec().empty()) {
    turn.lock();
    const std::lock_guard lock(table_.mutex());
    if (!of->is_running()) {
      of->closed_input = open_named_pipe(table_.io_of(of) + kStdinPipe, O_RDONLY);
      return containers::CloseInputResponse();
    }
  }
  SHOAL_TRY(close_shim_input(containerd_, of->id(), request.exec()));
  return containers::CloseInputResponse();
}

Result<containers::ResizeResponse> ContainerStreams::resize(
    const containers::ResizeRequest& request) {
  const ContainerPtr of = SHOAL_TRY(table_.running(request.container()));
  SHOAL_TRY(
      resize_terminal(containerd_, of->id(), request.exec(), request.height(), request.width()));
  if (!request.exec().empty()) return containers::ResizeResponse();
  const std::lock_guard lock(table_.mutex());
  emit_event(
      of->record, "resize",
      {{"height", std::to_string(request.height())}, {"width", std::to_string(request.width())}});
  return containers::ResizeResponse();
}

}  // namespace shoal::worker
