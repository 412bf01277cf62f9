#include "worker/runtime/lifecycle/check_fault.h"

#include <gtest/gtest.h>

namespace shoal::worker::lifecycle {
namespace {

const CheckLimits kOwnLimits{.own = {Shortage::kFiles, Shortage::kProcesses}};
const CheckLimits kExhaustedHost{.host = {Shortage::kDisk, Shortage::kFiles, Shortage::kProcesses}};

TEST(CheckFault, ACheckThatTheHostCannotStartHasNoResult) {
  for (const auto& [text, shortage] :
       {std::pair("cannot create io/h1.out: No space left on device", Shortage::kDisk),
        {"open /tmp/runc-process1: read-only file system", Shortage::kDisk},
        {"cannot open io/h1.out: Too many open files", Shortage::kFiles},
        {"fork/exec /usr/bin/runc: resource temporarily unavailable", Shortage::kProcesses}}) {
    EXPECT_EQ(host_shortage(internal_error(text), {}), shortage) << text;
    EXPECT_FALSE(is_failed_check(internal_error(text), {})) << text;
  }
  EXPECT_FALSE(is_failed_check(unavailable("containerd is down"), {}));
}

TEST(CheckFault, AContainersOwnLimitsAreItsFault) {
  EXPECT_TRUE(is_failed_check(internal_error("open /dev/null: too many open files"), kOwnLimits));
  EXPECT_TRUE(is_failed_check(internal_error("resource temporarily unavailable"), kOwnLimits));
  EXPECT_FALSE(is_failed_check(internal_error("too many open files in system"), kOwnLimits));
  EXPECT_FALSE(is_failed_check(internal_error("fork/exec runc: too many open files"), kOwnLimits));
}

TEST(CheckFault, ABadCommandFailsOnAnyHost) {
  EXPECT_TRUE(is_failed_check(invalid_argument("exec: too many open files"), kExhaustedHost));
  EXPECT_TRUE(is_failed_check(internal_error("chdir to cwd: input/output error"), kExhaustedHost));
}

TEST(CheckFault, ACrashOfRuncOrACommandsComplaintNeedsTheNodesWarning) {
  const Error crash = internal_error("read init-p: connection reset by peer");
  const char* const complaint = "sh: can't fork: Resource temporarily unavailable";
  EXPECT_FALSE(is_failed_check(crash, kExhaustedHost));
  EXPECT_TRUE(was_starved_by_host(complaint, kExhaustedHost));
  for (const CheckLimits& limits : {CheckLimits(), {kOwnLimits.own, kExhaustedHost.host}}) {
    EXPECT_TRUE(is_failed_check(crash, limits));
    EXPECT_FALSE(was_starved_by_host(complaint, limits));
  }
  EXPECT_FALSE(was_starved_by_host("touch: No space left on device", kExhaustedHost));
  EXPECT_FALSE(was_starved_by_host("connection refused", kExhaustedHost));
}

}  // namespace
}  // namespace shoal::worker::lifecycle
