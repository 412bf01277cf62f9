#include "worker/tasks/task_process.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>

#include "containers/exec/exec_hangup.h"
#include "containers/host/host_files.h"
#include "containers/logs/log_pipes.h"
#include "containers/table/container.h"
#include "model/task_exec_limits.h"

namespace shoal::worker {
namespace {

constexpr int kTaskExecWaitMs = manager::kTaskExecWait / std::chrono::milliseconds(1);

// Closes the pipe at its end. Call this only after poll() has reported the pipe, because a pipe
// that has not had a writer yet also reads as ended.
void read_exec_chunk(UniqueFd& pipe, std::string& chunk) {
  chunk.resize(manager::kTaskExecChunk);
  const ssize_t size = ::read(pipe.get(), chunk.data(), chunk.size());
  if (size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR)) pipe = UniqueFd();
  chunk.resize(size > 0 ? static_cast<size_t>(size) : 0);
}

}  // namespace

std::string TaskProcess::hangup_marker() const {
  return runtime_.table().io_of(container_) + shim_id_ + kHangupMarker;
}

template <typename Pipes>
Status TaskProcess::open_pipes(const Pipes& pipes) {
  const auto failed = [] {
    return unavailable(std::string("cannot open the command's pipes: ") + std::strerror(errno));
  };
  const auto open = [](const std::string& path, int access, UniqueFd& pipe) {
    if (path.empty()) return true;
    pipe = open_named_pipe(path, access);
    if (!pipe.valid()) return false;
    fcntl(pipe.get(), F_SETPIPE_SZ, static_cast<int>(manager::kTaskExecChunk));
    return true;
  };
  left_ = UniqueFd(eventfd(0, EFD_CLOEXEC));
  // The input has no reader yet, so it cannot be opened only for writing.
  const bool opened = left_.valid() && open(pipes.stdin(), O_RDWR, in_) &&
                      open(pipes.stdout(), O_RDONLY, out_) && open(pipes.stderr(), O_RDONLY, err_);
  if (!opened) return failed();
  return shim_id_.empty() ? ok_status() : make_pipe(hangup_marker());
}

Status TaskProcess::start(streams::Exec exec) {
  Execs& execs = runtime_.execs();
  const bool detached = exec.process().detach();
  exec.mutable_process()->set_container(container_->id());
  exec.set_attach_stdout(!detached);
  exec.set_attach_stderr(!detached);
  SHOAL_TRY(execs.add(std::move(exec)));
  streams::PrepareExecRequest preparation;
  preparation.set_id(id_);
  preparation.set_detach(detached);
  const auto prepared = SHOAL_TRY(execs.prepare(preparation));
  if (!prepared.error().empty()) return invalid_argument(prepared.error());
  shim_id_ = prepared.pipes().exec();
  if (Status opened = detached ? ok_status() : open_pipes(prepared.pipes()); !opened) {
    execs.processes().forget(container_, shim_id_);
    return opened;
  }
  containers::StartExecRequest start;
  start.set_container(container_->id());
  start.set_exec(shim_id_);
  SHOAL_TRY(execs.start(start));
  if (detached) return ok_status();

  streams::InspectExecRequest query;
  query.set_id(id_);
  pid_ = static_cast<pid_t>(SHOAL_TRY(execs.inspect(query)).exec().pid());
  execs.processes().wait(container_, shim_id_, [weak = weak_from_this()](const auto& code) {
    const auto self = weak.lock();
    if (self != nullptr && code) self->note_exit(*code);  // An error means that the daemon stops.
  });
  return ok_status();
}

Status TaskProcess::attach() {
  containers::AttachRequest request;
  request.set_container(container_->id());
  const containers::AttachResponse pipes = SHOAL_TRY(runtime_.streams().attach(request));
  SHOAL_TRY(open_pipes(pipes));
  containers::WaitRequest wait;
  wait.set_container(container_->id());
  const auto exited = [weak = weak_from_this()](const Result<containers::WaitResponse>& ended) {
    if (const auto self = weak.lock()) self->note_exit(ended ? ended->exit_code() : 1);
  };
  runtime_.wait(wait, exited, [weak = weak_from_this()] { return weak.expired(); });
  return ok_status();
}

void TaskProcess::note_exit(int32_t code) {
  const std::lock_guard lock(exit_mutex_);
  exit_ = code;
  exited_.notify_all();
}

std::optional<int32_t> TaskProcess::wait_for_exit(Duration time) {
  std::unique_lock lock(exit_mutex_);
  exited_.wait_for(lock, time, [this] { return exit_.has_value(); });
  return exit_;
}

agent::TaskExecResponse TaskProcess::read() {
  const std::lock_guard lock(output_mutex_);
  agent::TaskExecResponse response;
  if (out_.valid() || err_.valid()) {
    std::array<pollfd, 3> ends{
        {{out_.get(), POLLIN, 0}, {err_.get(), POLLIN, 0}, {left_.get(), POLLIN, 0}}};
    poll(ends.data(), ends.size(), kTaskExecWaitMs);
    if (ends[0].revents != 0) read_exec_chunk(out_, *response.mutable_stdout());
    if (ends[1].revents != 0) read_exec_chunk(err_, *response.mutable_stderr());
  }
  // A pipe is closed by a read that returns nothing, so no output accompanies the exit code.
  if (out_.valid() || err_.valid()) return response;
  if (const auto code = wait_for_exit(manager::kTaskExecWait)) response.set_exit_code(*code);
  return response;
}

Result<uint32_t> TaskProcess::write(const agent::TaskExecRequest::Write& request) {
  if (request.has_size() && shim_id_.empty()) {
    containers::ResizeRequest resize;
    resize.set_container(container_->id());
    resize.set_height(request.size().height());
    resize.set_width(request.size().width());
    SHOAL_TRY(runtime_.streams().resize(resize));
  } else if (request.has_size()) {
    streams::ResizeExecRequest resize;
    resize.set_id(id_);
    resize.mutable_size()->set_height(request.size().height());
    resize.mutable_size()->set_width(request.size().width());
    SHOAL_TRY(runtime_.execs().resize(resize));
  }
  if (request.input().empty() && !request.close_input()) return 0U;
  const std::lock_guard lock(input_mutex_);
  if (!in_.valid()) return conflict("the command's standard input is closed");
  if (request.close_input()) {
    in_ = UniqueFd();
    containers::CloseInputRequest close;
    close.set_container(container_->id());
    close.set_exec(shim_id_);
    const auto closed = runtime_.streams().close_input(close);
    if (!closed && !wait_for_exit(manager::kTaskExecWait)) return closed.error();
    return 0U;
  }
  const std::string& input = request.input();
  const auto deadline = std::chrono::steady_clock::now() + manager::kTaskExecWait;
  size_t written = 0;
  while (written < input.size() && std::chrono::steady_clock::now() < deadline) {
    std::array<pollfd, 2> ends{{{in_.get(), POLLOUT, 0}, {left_.get(), POLLIN, 0}}};
    if (poll(ends.data(), ends.size(), kTaskExecWaitMs) <= 0 || ends[1].revents != 0) break;
    const ssize_t size = ::write(in_.get(), input.data() + written, input.size() - written);
    if (size > 0) written += static_cast<size_t>(size);
  }
  return static_cast<uint32_t>(written);
}

void TaskProcess::detach() {
  if (!shim_id_.empty()) unlink(hangup_marker().c_str());
  stop_relaying();
}

void TaskProcess::stop_relaying() {
  eventfd_write(left_.get(), 1);
  if (!shim_id_.empty()) runtime_.execs().processes().discard_output(container_, shim_id_);
}

std::optional<int32_t> TaskProcess::hang_up() {
  stop_relaying();
  std::optional<int32_t> code = wait_for_exit(Duration::zero());
  for (const int signal : {SIGHUP, SIGKILL}) {
    if (code || pid_ <= 1) break;
    // runc makes each exec the leader of a new session, and so of a process group.
    kill(-pid_, signal);
    // A stopping daemon no longer sees exits, so it cannot tell whether the ID has been reused.
    if (runtime_.is_stopping()) break;
    code = wait_for_exit(manager::kTaskExecGrace);
  }
  return code;
}

}  // namespace shoal::worker
