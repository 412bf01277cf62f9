#include "cli/client/services/service_exec.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "cli/client/containers/other_nodes.h"
#include "cli/client/services/exec_input.h"
#include "cli/client/terminal/session.h"
#include "model/task_exec_limits.h"

namespace shoal::cli {
namespace {

constexpr auto kExecStepSeconds =
    static_cast<uint32_t>(manager::kTaskExecStepTimeout / std::chrono::seconds(1));

// The command on its node. Any thread may use it.
class RemoteCommand {
 public:
  RemoteCommand(Client client, agent::TaskExec exec)
      : client_(std::move(client)), exec_(std::move(exec)) {}

  // Returns the exit code, after all output.
  Result<int32_t> copy_output() {
    Result<int32_t> code = receive_output();
    if (code) return code;
    const std::lock_guard lock(mutex_);
    const std::string place =
        exec_.task_id().empty() ? "container " + exec_.container() : "task " + exec_.task_name();
    return input_error_.value_or(code.error()).wrap("the command in " + place + " was interrupted");
  }

  // A step that fails may have delivered its input or not, so the command cannot continue.
  void copy_input(const UniqueFd& in) {
    const Status sent = send_input(in);
    if (sent || sent.error().code == ErrorClass::kNotFound) return;  // The command has ended.
    {
      const std::lock_guard lock(mutex_);
      input_error_ = sent.error();
    }
    (void)stop(false);
  }

  // Call this before the pipe of copy_input() is closed. Otherwise the command's input stays open,
  // because the user has detached or the connection was lost.
  void mark_input_complete() { input_complete_ = true; }

  void resize(uint32_t width, uint32_t height) const {
    agent::TaskExecRequest request;
    request.mutable_write()->mutable_size()->set_width(width);
    request.mutable_write()->mutable_size()->set_height(height);
    (void)send(request);  // The output reports a broken connection.
  }

  Status stop(bool detach) const {
    agent::TaskExecRequest request;
    request.mutable_stop()->set_detach(detach);
    SHOAL_TRY(send(request));
    return ok_status();
  }

 private:
  Result<agent::TaskExecResponse> send(agent::TaskExecRequest& request) const {
    *request.mutable_exec() = exec_;
    return Client(client_).call(kExecInTask, request, kExecStepSeconds);
  }

  Result<int32_t> receive_output() const {
    Call call = SHOAL_TRY(Client(client_).open_stream(kFollowTaskExec, exec_));
    agent::TaskExecResponse chunk;
    while (SHOAL_TRY(call.receive(chunk))) {
      if (!write_waiting(STDOUT_FILENO, chunk.stdout()) ||
          !write_waiting(STDERR_FILENO, chunk.stderr())) {
        return unavailable(std::string("cannot write its output: ") + std::strerror(errno));
      }
      if (chunk.has_exit_code()) return chunk.exit_code();
    }
    return data_loss("its exit code is missing");
  }

  Status send_input(const UniqueFd& in) const {
    const std::atomic<bool> never = false;
    const bool has_ended = SHOAL_TRY(copy_exec_input(in, exec_input_steps(client_, exec_), never));
    if (!has_ended || !input_complete_) return ok_status();
    agent::TaskExecRequest request;
    request.mutable_write()->set_close_input(true);
    SHOAL_TRY(send(request));
    return ok_status();
  }

  const Client client_;
  const agent::TaskExec exec_;
  std::atomic<bool> input_complete_ = false;
  std::mutex mutex_;  // guards input_error_
  std::optional<Error> input_error_;
};

struct ExecPipe {
  UniqueFd reader;
  UniqueFd writer;  // It does not block.
};

Result<ExecPipe> make_exec_pipe() {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) {
    return resource_exhausted(std::string("cannot create a pipe: ") + std::strerror(errno));
  }
  fcntl(ends[1], F_SETFL, O_NONBLOCK);
  fcntl(ends[1], F_SETPIPE_SZ, static_cast<int>(manager::kTaskExecChunk));
  return ExecPipe{UniqueFd(ends[0]), UniqueFd(ends[1])};
}

// Unlike std::async(), this lets the program exit while `job` still runs. SIGWINCH is left to the
// Session, whose poll() it must interrupt.
template <typename Job>
auto run_in_background(Job job) {
  std::packaged_task<decltype(job())()> task(std::move(job));
  auto result = task.get_future();
  std::thread([task = std::move(task)]() mutable {
    sigset_t blocked;
    sigemptyset(&blocked);
    sigaddset(&blocked, SIGWINCH);
    pthread_sigmask(SIG_BLOCK, &blocked, nullptr);
    task();
  }).detach();
  return result;
}

Result<agent::TaskExec> start_through_leader(Client& client, const containers::ExecRequest& process,
                                             const std::string& node, bool attach) {
  agent::TaskExecRequest request;
  agent::TaskExecRequest::Start& start = *request.mutable_start();
  start.set_node(node);
  if (attach) start.set_query(agent::CONTAINER_QUERY_ATTACH);
  *(node.empty() ? start.mutable_target() : start.mutable_container()) = process.container();
  start.set_process(process.SerializeAsString());
  winsize size{};
  if (process.tty() && ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0) {
    start.mutable_size()->set_height(size.ws_row);
    start.mutable_size()->set_width(size.ws_col);
  }
  const auto started = client.call(kExecInTask, request, kExecStepSeconds);
  if (started) return started->exec();
  return node.empty() ? started.error() : error_on_node(started.error(), node);
}

}  // namespace

Result<int32_t> exec_through_leader(Client& client, const containers::ExecRequest& process,
                                    const std::string& node, bool attach) {
  if (process.detach()) {
    SHOAL_TRY(start_through_leader(client, process, node, attach));
    return 0;
  }
  if (!attach && process.tty() && process.open_stdin() && isatty(STDIN_FILENO) == 0) {
    return invalid_argument("the input device is not a TTY: remove -t");
  }
  ExecPipe input = process.open_stdin() ? SHOAL_TRY(make_exec_pipe()) : ExecPipe();
  ExecPipe end = SHOAL_TRY(make_exec_pipe());
  const auto command = std::make_shared<RemoteCommand>(
      client, SHOAL_TRY(start_through_leader(client, process, node, attach)));

  auto output = run_in_background([command, writer = std::move(end.writer)]() mutable {
    const UniqueFd closed_at_the_end = std::move(writer);
    return command->copy_output();
  });
  // The session would get SIGPIPE if the reader were closed before it.
  const auto reader = std::make_shared<UniqueFd>(std::move(input.reader));
  const auto sent = run_in_background([command, reader] {
    if (reader->valid()) command->copy_input(*reader);
  });
  const Session::Calls calls{
      [&] {
        if (!attach) command->mark_input_complete();  // Other clients may attach later.
      },
      [&](uint32_t width, uint32_t height) { command->resize(width, height); }};
  if (Session::relayed(std::move(input.writer), std::move(end.reader), process.tty()).run(calls)) {
    return output.get();
  }
  sent.wait_for(manager::kTaskExecWait);  // The keys before Ctrl-P Ctrl-Q may still be under way.
  SHOAL_TRY(command->stop(true));
  return 0;
}

}  // namespace shoal::cli
