#include "base/runtime/log_writer.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdlib>
#include <future>

#include "base/runtime/daemon_log.h"
#include "base/runtime/log.h"
#include "base/runtime/log_output.h"
#include "base/runtime/unique_fd.h"
#include "base/types/check.h"

namespace shoal::log {
namespace {

using namespace std::chrono_literals;

class StuckReader : public testing::Test {
 protected:
  StuckReader() {
    std::array<int, 2> ends{};
    EXPECT_EQ(pipe2(ends.data(), O_CLOEXEC), 0);
    read_end_ = UniqueFd(ends[0]);
    write_end_ = UniqueFd(ends[1]);
  }

  // Returns everything up to the end of the stream.
  std::string read_all() const {
    std::string text;
    std::array<char, 4096> chunk{};
    for (ssize_t size = 0; (size = read(read_end_.get(), chunk.data(), chunk.size())) > 0;) {
      text.append(chunk.data(), static_cast<size_t>(size));
    }
    return text;
  }

  // Runs `work` in a daemon that logs to the pipe.
  pid_t start_daemon(void (*work)()) {
    const pid_t child = fork();
    if (child == 0) {
      const rlimit no_core{0, 0};
      setrlimit(RLIMIT_CORE, &no_core);
      dup2(write_end_.get(), STDERR_FILENO);
      alarm(120);  // A child that blocks fails the test with SIGALRM.
      start_writer();
      work();
      flush();
      _exit(0);
    }
    write_end_ = UniqueFd();
    return child;
  }
  static int status_of(pid_t child) {
    int status = -1;
    waitpid(child, &status, 0);
    return status;
  }

  UniqueFd read_end_;
  UniqueFd write_end_;
};

TEST_F(StuckReader, TheOldestLinesAreDroppedAndReported) {
  constexpr size_t kLineBytes = 100;
  constexpr size_t kLines = 3 * kMaxQueuedLogBytes / kLineBytes;
  fcntl(write_end_.get(), F_SETFL, O_NONBLOCK);
  std::atomic<uint64_t> reported = 0;
  std::future<std::string> reader;
  {
    LogWriter writer(write_end_.get(), [&reported](uint64_t lines) { reported += lines; });
    for (size_t i = 1; i < kLines; ++i) writer.write(std::string(kLineBytes - 1, 'x') + "\n");
    writer.write("last\n");
    EXPECT_GT(writer.dropped(), kLines / 2);
    EXPECT_FALSE(writer.flush(10ms));
    reader = std::async(std::launch::async, [this] { return read_all(); });
    EXPECT_TRUE(writer.flush(120s));
    EXPECT_EQ(reported, writer.dropped());
  }
  write_end_ = UniqueFd();
  const std::string text = reader.get();
  EXPECT_EQ(static_cast<size_t>(std::ranges::count(text, '\n')) + reported, kLines);
  EXPECT_TRUE(text.ends_with("x\nlast\n"));
}

TEST_F(StuckReader, RefusedLinesAreReportedAfterTheNextSuccess) {
  const UniqueFd target(open("/dev/full", O_WRONLY | O_CLOEXEC));
  std::atomic<uint64_t> reported = 0;
  LogWriter writer(target.get(), [&reported](uint64_t lines) { reported += lines; });
  writer.write("lost\n");
  ASSERT_TRUE(writer.flush(120s));
  EXPECT_EQ(writer.dropped(), 1U);
  EXPECT_EQ(reported, 0U);
  dup2(write_end_.get(), target.get());
  writer.write("written\n");
  ASSERT_TRUE(writer.flush(120s));
  EXPECT_EQ(reported, 1U);
}

TEST_F(StuckReader, ADaemonAbortsAlthoughNobodyReads) {
  fcntl(write_end_.get(), F_SETFL, O_NONBLOCK);  // qemu would block on its own report.
  const pid_t daemon = start_daemon([] {
    for (int i = 0; i < 200; ++i) info("test", "{}", std::string(8000, 'x'));
    SHOAL_CHECK(dropped_lines() == 0, "lines were dropped");
  });
  EXPECT_EQ(WTERMSIG(status_of(daemon)), SIGABRT);
}

TEST_F(StuckReader, TheLastLinesPrecedeAFatalError) {
  const pid_t daemon = start_daemon([] {
    use_json();
    for (int i = 0; i < 300; ++i) info("test", "working step={}", i);
    SHOAL_CHECK(dropped_lines() != 0, "the end");
  });
  const std::string text = read_all();
  EXPECT_EQ(WTERMSIG(status_of(daemon)), SIGABRT);
  EXPECT_LT(text.find(R"("step":"299")"), text.find(R"("check":"the end")")) << text;
  EXPECT_NE(text.find(R"("check":"the end")"), std::string::npos);
}

}  // namespace
}  // namespace shoal::log
