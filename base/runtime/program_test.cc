#include "base/runtime/program.h"

#include <gtest/gtest.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <thread>

namespace shoal::worker {
namespace {

constexpr std::chrono::seconds kTime{20};

TEST(Program, WhatItPrintsOrWhyItFailed) {
  const std::stop_token never;
  EXPECT_EQ(*run_program({"sh", "-c", "echo out; echo err >&2"}, kTime, never), "out\n");
  const auto failed =
      run_program({"sh", "-c", "echo first >&2; echo last >&2; exit 3"}, kTime, never);
  EXPECT_EQ(failed.error().message, "sh: last");
  const auto of_go = run_program(
      {"sh", "-c", R"(echo 'time="now" level=fatal msg="no \"x\""' >&2; exit 1)"}, kTime, never);
  EXPECT_EQ(of_go.error().message, "sh: no \"x\"");
}

// qemu-user runs vfork as fork, so the child cannot pass its errno back and exits with 127.
bool posix_spawn_reports_errors() {
  std::string path = "/dev/null/missing";
  const std::array<char*, 2> arguments{path.data(), nullptr};
  pid_t pid = 0;
  if (posix_spawn(&pid, path.c_str(), nullptr, nullptr, arguments.data(), environ) != 0) {
    return true;
  }
  waitpid(pid, nullptr, 0);
  return false;
}

TEST(Program, AMissingProgramIsNotFound) {
  if (!posix_spawn_reports_errors()) GTEST_SKIP() << "posix_spawn reports no errors here";
  EXPECT_EQ(run_program({"shoal-has-no-such-program"}, kTime, {}).error().code,
            ErrorClass::kNotFound);
}

TEST(Program, EndsInTimeOrWhenItIsNotWantedAnyMore) {
  EXPECT_EQ(run_program({"sleep", "60"}, std::chrono::milliseconds(50), {}).error().code,
            ErrorClass::kDeadlineExceeded);
  std::stop_source stop;
  std::thread other([&] { stop.request_stop(); });
  EXPECT_EQ(run_program({"sleep", "60"}, kTime, stop.get_token()).error().code,
            ErrorClass::kUnavailable);
  other.join();
}

}  // namespace
}  // namespace shoal::worker
