#include "cli/client/system/supervised_process.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <ctime>

#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"
#include "base/types/format.h"
#include "base/types/number.h"
#include "base/types/strings.h"

namespace shoal::cli {
namespace {

constexpr int kKilledBySignal = 128;  // as in a shell

// The children of a process that ends become the supervisor's, and the next round finds them.
void end_descendants(pid_t child) {
  // Programs get two seconds to remove their temporary files.
  constexpr timespec kRound{0, 200'000'000};
  constexpr int kGracefulRounds = 10;
  constexpr int kMaxRounds = 50;
  const std::string list = format("/proc/self/task/{}/children", getpid());
  kill(child, SIGTERM);
  for (int round = 0; round < kMaxRounds; ++round) {
    nanosleep(&kRound, nullptr);
    pid_t reaped = 1;
    while (reaped > 0) reaped = waitpid(-1, nullptr, WNOHANG);
    const Result<std::string> children = read_file(list);
    if (reaped < 0 || !children) return;
    for (const std::string_view word : split_words(*children)) {
      if (const auto pid = parse_number<pid_t>(word)) {
        kill(*pid, round < kGracefulRounds ? SIGTERM : SIGKILL);
      }
    }
  }
}

// Writes the result of spawn_process() to `report`, and returns the supervisor's exit code.
int supervise_program(SpawnOptions options, pid_t parent, int report) {
  sigset_t signals;
  sigfillset(&signals);
  sigprocmask(SIG_SETMASK, &signals, nullptr);
  (void)std::signal(SIGCHLD, SIG_DFL);
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  prctl(PR_SET_PDEATHSIG, SIGTERM);
  pid_t child = 0;
  const int error = getppid() == parent ? spawn_process(std::move(options), child) : ESRCH;
  [[maybe_unused]] const ssize_t written = write(report, &error, sizeof error);
  if (error != 0) return 1;
  closefrom(0);

  sigemptyset(&signals);
  sigaddset(&signals, SIGCHLD);
  sigaddset(&signals, SIGTERM);
  while (sigwaitinfo(&signals, nullptr) != SIGTERM) {
    int status = 0;
    if (waitpid(child, &status, WNOHANG) != child) continue;
    return WIFEXITED(status) ? WEXITSTATUS(status) : kKilledBySignal + WTERMSIG(status);
  }
  end_descendants(child);
  return kKilledBySignal + SIGTERM;
}

}  // namespace

int spawn_supervised(SpawnOptions options, pid_t& pid) {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return errno;
  const UniqueFd from(ends[0]);
  UniqueFd to(ends[1]);
  const pid_t parent = getpid();
  pid = fork();
  if (pid < 0) return errno;
  // An exception must end the supervisor, and not unwind into its copy of the caller.
  if (pid == 0) {
    _exit([&]() noexcept { return supervise_program(std::move(options), parent, to.get()); }());
  }
  to = UniqueFd();
  int error = ECHILD;
  while (read(from.get(), &error, sizeof error) < 0 && errno == EINTR) {
  }
  if (error != 0) waitpid(pid, nullptr, 0);
  return error;
}

}  // namespace shoal::cli
