#include "cli/client/system/supervised_process.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>

#include "base/runtime/unique_fd.h"

namespace shoal::cli {
namespace {

TEST(SupervisedProcess, PassesOnTheExitCodeAndAFailureToStart) {
  pid_t pid = 0;
  EXPECT_EQ(spawn_supervised({{"/nonexistent/program"}}, pid), ENOENT);
  ASSERT_EQ(spawn_supervised({{"sh", "-c", "exit 3"}}, pid), 0);
  int status = 0;
  ASSERT_EQ(waitpid(pid, &status, 0), pid);
  EXPECT_EQ(WEXITSTATUS(status), 3);
}

TEST(SupervisedProcess, NoDescendantOutlivesAKilledParent) {
  std::array<int, 2> ends{};
  ASSERT_EQ(pipe2(ends.data(), O_CLOEXEC), 0);
  const UniqueFd from(ends[0]);
  const pid_t parent = fork();
  ASSERT_GE(parent, 0);
  if (parent == 0) {
    pid_t pid = 0;
    const char* const script = "(trap '' TERM; echo; exec sleep 100) & wait";
    const SpawnOptions options{{"sh", "-c", script}, {SpawnOptions::kDevNull, ends[1]}};
    if (spawn_supervised(options, pid) == 0) waitpid(pid, nullptr, 0);
    _exit(0);
  }
  close(ends[1]);
  char line = 0;
  EXPECT_EQ(read(from.get(), &line, 1), 1);
  kill(parent, SIGKILL);
  waitpid(parent, nullptr, 0);
  // The pipe loses its last writer when `sleep` ends.
  pollfd closed{from.get(), 0, 0};
  EXPECT_EQ(poll(&closed, 1, 60'000), 1);
}

}  // namespace
}  // namespace shoal::cli
