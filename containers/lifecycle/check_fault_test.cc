#include "containers/lifecycle/check_fault.h"

#include <gtest/gtest.h>

#include "base/runtime/thread_start.h"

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

// containerd 1.6.20 and runc 1.1.5 gave these errors at limits on their processes and descriptors.
TEST(CheckFault, AShortageOutsideOfTheContainerNeedsNoWarning) {
  const char* const runc_crashed =
      "unable to retrieve OCI runtime error: runc did not terminate successfully: exit status 2";
  for (const char* text :
       {"failed to create init process I/O: pipe2: too many open files",
        "failed to start io pipe copy: open /proc/self/fd/23: too many open files",
        "unable to start init: fork/exec /proc/self/exe: resource temporarily unavailable",
        "failed to start shim: pthread_create failed: Resource temporarily unavailable",
        runc_crashed}) {
    EXPECT_FALSE(is_failed_check(internal_error(text), kOwnLimits)) << text;
    EXPECT_TRUE(start_shortage(internal_error(text), {})) << text;
  }
  EXPECT_EQ(start_shortage(thread_refused(), {}), Shortage::kProcesses);
  EXPECT_TRUE(start_shortage(
      unavailable("cannot enter the network namespace: Resource temporarily unavailable"), {}));
}

TEST(CheckFault, AStartFailsAtTheTasksOwnMountsAndLimits) {
  const Error mount = internal_error("error mounting tmpfs: mkdir /usr/x: read-only file system");
  EXPECT_FALSE(start_shortage(mount, kExhaustedHost.host));
  const Error files = internal_error("error creating scratch pipe: pipe2: too many open files");
  EXPECT_FALSE(start_shortage(files, shortages_in({{Code::kDiskFull, "", ""}})));
  EXPECT_TRUE(start_shortage(files, shortages_in({{Code::kOpenFilesLimit, "", ""}})));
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
