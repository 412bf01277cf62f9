#include "containers/logs/log_pipes.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

namespace shoal::worker {
namespace {

// An exited process leaves at most its own pipe and the shim's buffers behind.
constexpr int kMaxPipeBytes = 16 << 20;
constexpr int kLoggerExitMs = 2000;

}  // namespace

UniqueFd open_named_pipe(const std::string& path, int access) {
  return UniqueFd(open(path.c_str(), access | O_NONBLOCK | O_CLOEXEC));
}

bool grow_pipe(int pipe) {
  const int bytes = fcntl(pipe, F_GETPIPE_SZ);
  return bytes > 0 && bytes < kMaxPipeBytes && fcntl(pipe, F_SETPIPE_SZ, bytes * 2) > 0;
}

bool pipe_exists(const std::string& path) { return access(path.c_str(), F_OK) == 0; }

void hang_up_pipe(const std::string& path) {
  const UniqueFd writer = open_named_pipe(path, O_RDWR);
  unlink(path.c_str());
}

LoggerControl::LoggerControl(const std::string& io)
    : pipe_(open_named_pipe(io + kControlPipe, O_WRONLY)) {}

void LoggerControl::finish(char command) {
  send(command);
  // The write end of a pipe reports POLLERR when the last reader has closed it.
  pollfd closed{pipe_.get(), 0, 0};
  while (pipe_.valid() && poll(&closed, 1, kLoggerExitMs) < 0 && errno == EINTR) {
  }
}

// The logger may have exited. That must not kill a program that does not ignore SIGPIPE.
void LoggerControl::send(char command) {
  if (!pipe_.valid()) return;
  sigset_t broken_pipe;
  sigset_t before;
  sigemptyset(&broken_pipe);
  sigaddset(&broken_pipe, SIGPIPE);
  pthread_sigmask(SIG_BLOCK, &broken_pipe, &before);
  if (write(pipe_.get(), &command, 1) != 1) {
    const timespec no_wait{};
    sigtimedwait(&broken_pipe, nullptr, &no_wait);
    pipe_ = UniqueFd();
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

}  // namespace shoal::worker
