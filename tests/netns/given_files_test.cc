// Secrets in a namespace of mounts: read there, with the owner and mode that were asked for, and
// nowhere else.
#include "containers/files/given_files.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <sstream>

namespace shoal::worker {
namespace {

using ::testing::HasSubstr;

constexpr long kTmpfs = 0x01021994;  // TMPFS_MAGIC, linux/magic.h

std::string content_of(const std::string& path) {
  std::ostringstream out;
  out << std::ifstream(path).rdbuf();
  return out.str();
}

// A process with mounts of its own, which does nothing, and a directory with a file.
class GivenFiles : public ::testing::Test {
 protected:
  void SetUp() override {
    if (geteuid() != 0) GTEST_SKIP() << "needs root, to make namespaces of mounts";
    char path[] = "/tmp/shoal-given-XXXXXX";
    ASSERT_NE(mkdtemp(path), nullptr);
    directory_ = path;
    std::ofstream(directory_ + "/key") << "its place";
    int ready[2];
    ASSERT_EQ(pipe(ready), 0);
    pid_ = fork();
    if (pid_ == 0) {
      const bool made = unshare(CLONE_NEWNS) == 0 &&
                        mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0;
      if (write(ready[1], made ? "y" : "n", 1) == 1) pause();
      _exit(0);
    }
    char made = 0;
    ASSERT_EQ(read(ready[0], &made, 1), 1);
    ASSERT_EQ(made, 'y');
    for (const int end : ready) close(end);
  }
  void TearDown() override {
    if (pid_ > 0) {
      kill(pid_, SIGKILL);
      waitpid(pid_, nullptr, 0);
    }
    if (!directory_.empty()) std::filesystem::remove_all(directory_);
  }
  std::string inside(const std::string& path) const {
    return "/proc/" + std::to_string(pid_) + "/root" + path;
  }
  static GivenFile file(const std::string& target, const std::string& data) {
    return {target, std::make_shared<const std::string>(data), 33, 34, 0440};
  }

  std::string directory_;
  pid_t pid_ = 0;
};

TEST_F(GivenFiles, AreThereAndNowhereElse) {
  const std::string key = directory_ + "/key";
  const std::string before = content_of("/proc/self/mountinfo");
  const Status given = give_files(static_cast<uint32_t>(pid_), {file(key, "open sesame")});
  ASSERT_TRUE(given.ok()) << given.error().message;
  EXPECT_EQ(content_of(inside(key)), "open sesame");
  struct stat found {};
  ASSERT_EQ(stat(inside(key).c_str(), &found), 0);
  EXPECT_EQ(found.st_uid, 33U);
  EXPECT_EQ(found.st_gid, 34U);
  EXPECT_EQ(found.st_mode & 07777, 0440U);
  struct statfs system {};
  ASSERT_EQ(statfs(inside(key).c_str(), &system), 0);
  EXPECT_EQ(system.f_type, kTmpfs);
  EXPECT_EQ(open(inside(key).c_str(), O_WRONLY | O_CLOEXEC), -1);
  EXPECT_EQ(errno, EROFS);

  EXPECT_EQ(content_of(key), "its place");
  EXPECT_EQ(content_of("/proc/self/mountinfo"), before) << "this process has its mounts as before";
}

TEST_F(GivenFiles, WithoutAPlaceItIsSaid) {
  const auto given = give_files(static_cast<uint32_t>(pid_), {file(directory_ + "/none", "x")});
  EXPECT_THAT(given.error().message, HasSubstr(directory_ + "/none: No such file"));
  kill(pid_, SIGKILL);
  waitpid(pid_, nullptr, 0);
  const auto late = give_files(static_cast<uint32_t>(std::exchange(pid_, 0)), {file("/a", "x")});
  EXPECT_THAT(late.error().message, HasSubstr("exited during startup"));
}

}  // namespace
}  // namespace shoal::worker
