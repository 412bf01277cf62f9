// The input and output of a container's first process; see containers.h and log_pipes.h.
#include <fcntl.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>

#include "base/runtime/files.h"
#include "base/types/error_reason.h"
#include "worker/runtime/container.h"
#include "worker/runtime/containerd/host_files.h"
#include "worker/runtime/containers.h"
#include "worker/runtime/emit_event.h"
#include "worker/runtime/logs/log_pipes.h"
#include "worker/runtime/paused.h"

namespace shoal::worker {
namespace {

// 0.1.0 connected an interactive container to these pipes directly, without shoal-log.
constexpr char kDirectStdoutPipe[] = "stdout";
constexpr char kDirectStderrPipe[] = "stderr";

// Escapes a part of a URL as Go's url.Parse expects it.
std::string escape_for_shim(std::string_view text) {
  constexpr char kDigits[] = "0123456789ABCDEF";
  std::string out;
  for (const char c : text) {
    const bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                       c == '/' || c == '-' || c == '_' || c == '.';
    if (plain) {
      out += c;
    } else {
      const auto byte = static_cast<uint8_t>(c);
      out += {'%', kDigits[byte >> 4U], kDigits[byte & 15U]};
    }
  }
  return out;
}

std::string logger_bounds(const containers::ContainerSpec& spec) {
  LogBounds bounds;
  if (spec.log_max_bytes() > 0) bounds.bytes = spec.log_max_bytes();
  if (spec.log_max_files() > 0) bounds.files = spec.log_max_files();
  if (spec.log_driver() == "none") bounds.files = 0;
  return std::to_string(bounds.bytes) + "x" + std::to_string(bounds.files);
}

// log_main.cc gives the reason.
bool needs_logger_hook(const containers::ContainerSpec& spec) {
  return spec.open_stdin() && !spec.tty();
}

bool pipe_exists(const std::string& path) { return access(path.c_str(), F_OK) == 0; }

}  // namespace

// With mutex_ held. The wording is Docker's.
Status Containers::check_responsive(const Container& container, std::string_view action) {
  if (container.record.status().state() == containers::ContainerStatus::RESTARTING) {
    return conflict("cannot " + std::string(action) + ": container " + container.spec().name() +
                    " is restarting, wait until the container is running");
  }
  return require_unpaused(container.record, action);
}

bool Containers::has_direct_pipes(const Ptr& of) const {
  return pipe_exists(io_of(of) + kDirectStdoutPipe);
}

std::vector<std::string> Containers::logger_hook(const containers::Container& record) const {
  if (!needs_logger_hook(record.spec())) return {};
  return {places_.logger, places_.directory + "/" + record.id() + "/log",
          logger_bounds(record.spec()), kLoggerHookFlag};
}

// With the turn held.
Status Containers::connect_streams(const Ptr& of, containerd::CreateTaskRequest& request) {
  const containers::ContainerSpec& spec = of->spec();
  const std::string io = io_of(of);
  for (const char* name : {kDirectStdoutPipe, kDirectStderrPipe}) unlink((io + name).c_str());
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
  // The URL has one parameter, because the shim passes several in any order.
  request.set_stdout("binary://" + escape_for_shim(places_.logger) + "?" +
                     escape_for_shim(directory_of(of) + "/log") + "=" + logger_bounds(spec));
  request.set_stderr(request.stdout());
  return ok_status();
}

// With the turn held, after the task has been deleted. Clients read what is left in their pipes,
// and then see the end. The next run gets new pipes, so that an old client cannot affect it.
void Containers::hang_up_clients(const Ptr& of) {
  const std::string io = io_of(of);
  std::error_code error;
  for (std::filesystem::directory_iterator it(io + kAttachedDirectory, error), end;
       !error && it != end; it.increment(error)) {
    hang_up_pipe(it->path());
  }
  unlink((io + kStdinPipe).c_str());
  of->closed_input = UniqueFd();
}

// With the turn held.
Result<containers::AttachResponse> Containers::add_client(const Ptr& of) {
  const containers::ContainerSpec& spec = of->spec();
  const std::string io = io_of(of);
  std::unique_lock lock(mutex_);
  const bool runs = of->is_running();
  lock.unlock();
  const bool direct = runs && has_direct_pipes(of);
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
  return with_shared_pipes(std::move(pipes));
}

Result<containers::AttachResponse> Containers::attach(const containers::AttachRequest& request) {
  const Ptr of = SHOAL_TRY(find(request.container()));
  const std::lock_guard turn(of->turn);
  SHOAL_TRY(running(of->id()));
  {
    const std::lock_guard lock(mutex_);
    SHOAL_TRY(check_responsive(*of, "attach"));
  }
  containers::AttachResponse pipes = SHOAL_TRY(add_client(of));
  const std::lock_guard lock(mutex_);
  emit_event(of->record, "attach");
  return pipes;
}

Result<streams::OpenAttachResponse> Containers::open_attach(
    const streams::OpenAttachRequest& request) {
  const Ptr of = SHOAL_TRY(find(request.container()));
  const std::lock_guard turn(of->turn);
  SHOAL_TRY(settle(of));
  {
    const std::lock_guard lock(mutex_);
    if (of->gone)
      return not_found("No such container: " + request.container())
          .because(ErrorReason::kNoSuchContainer, request.container());
    SHOAL_TRY(check_responsive(*of, "attach"));
  }
  streams::OpenAttachResponse response;
  if (!request.logs_only()) *response.mutable_pipes() = SHOAL_TRY(add_client(of));
  const std::lock_guard lock(mutex_);
  response.set_container(of->id());
  response.mutable_pipes()->set_tty(of->spec().tty());
  response.set_stdin_once(of->spec().stdin_once());
  emit_event(of->record, "attach");
  return response;
}

Result<streams::CloseAttachResponse> Containers::close_attach(
    const streams::CloseAttachRequest& request) {
  const Ptr of = SHOAL_TRY(find(request.container()));
  if (!request.exec().empty()) discard_exec_output(of, request.exec());
  const std::string own = io_of(of) + kAttachedDirectory + "/";
  for (const std::string& pipe : {request.pipes().stdout(), request.pipes().stderr()}) {
    if (pipe.starts_with(own) && pipe.find('/', own.size()) == pipe.npos) unlink(pipe.c_str());
  }
  const std::lock_guard lock(mutex_);
  if (request.detach_keys() && request.exec().empty()) {
    emit_event(of->record, "detach");
  } else if (request.detach_keys()) {
    emit_event(of->record, "exec_detach", {{"execID", exec_id_of(request.exec())}});
  }
  return streams::CloseAttachResponse();
}

Result<containers::CloseInputResponse> Containers::close_input(
    const containers::CloseInputRequest& request) {
  const Ptr of = SHOAL_TRY(find(request.container()));
  std::unique_lock turn(of->turn, std::defer_lock);
  if (request.exec().empty()) {
    turn.lock();
    const std::lock_guard lock(mutex_);
    if (!of->is_running()) {
      of->closed_input = open_named_pipe(io_of(of) + kStdinPipe, O_RDONLY);
      return containers::CloseInputResponse();
    }
  }
  SHOAL_TRY(close_shim_input(of, request.exec()));
  return containers::CloseInputResponse();
}

// The process sees the end of its input when all clients have closed the pipe, too.
Status Containers::close_shim_input(const Ptr& of, const std::string& exec) {
  containerd::CloseIoRequest close;
  close.set_container_id(of->id());
  close.set_exec_id(exec);
  close.set_stdin(true);
  SHOAL_TRY(containerd_.call(kCloseIo, close));
  return ok_status();
}

Result<containers::ResizeResponse> Containers::resize(const containers::ResizeRequest& request) {
  const Ptr of = SHOAL_TRY(running(request.container()));
  SHOAL_TRY(resize_terminal(of, request.exec(), request.height(), request.width()));
  if (!request.exec().empty()) return containers::ResizeResponse();
  const std::lock_guard lock(mutex_);
  emit_event(
      of->record, "resize",
      {{"height", std::to_string(request.height())}, {"width", std::to_string(request.width())}});
  return containers::ResizeResponse();
}

Status Containers::resize_terminal(const Ptr& of, const std::string& exec, uint32_t height,
                                   uint32_t width) {
  containerd::ResizePtyRequest resize;
  resize.set_container_id(of->id());
  resize.set_exec_id(exec);
  resize.set_width(width);
  resize.set_height(height);
  SHOAL_TRY(containerd_.call(kResizePty, resize));
  return ok_status();
}

}  // namespace shoal::worker
