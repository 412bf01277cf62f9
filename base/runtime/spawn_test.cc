// tests/structure checks that the programs start their children in no other way.
#include "base/runtime/spawn.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "base/runtime/program.h"
#include "base/runtime/unique_fd.h"

namespace shoal {
namespace {

TEST(Spawn, NoChildInheritsADescriptorByAccident) {
  // Like Asio's sockets, these lack O_CLOEXEC.
  const UniqueFd first(socket(AF_UNIX, SOCK_DGRAM, 0));
  const UniqueFd second(dup(first.get()));
  ASSERT_TRUE(second.valid());
  const auto descriptors = [](const ProgramOptions& options) {
    return run_program({"sh", "-c", "ls /proc/$$/fd; true"}, std::chrono::minutes(1), {}, options);
  };
  ProgramOptions options;
  EXPECT_EQ(descriptors(options).value(), "0\n1\n2\n");
  options.add_input("intended");
  EXPECT_EQ(descriptors(options).value(), "0\n1\n2\n3\n");
}

TEST(Spawn, ADescriptorMayMoveToAHigherNumber) {
  const UniqueFd file(socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  const int target = file.get() + 1;
  SpawnOptions options{{"test", "-S", "/proc/self/fd/" + std::to_string(target)}};
  options.descriptors.assign(static_cast<size_t>(target), SpawnOptions::kDevNull);
  options.descriptors.push_back(file.get());
  pid_t pid = 0;
  ASSERT_EQ(spawn_process(options, pid), 0);
  int status = -1;
  waitpid(pid, &status, 0);
  EXPECT_EQ(status, 0);
}

}  // namespace
}  // namespace shoal
