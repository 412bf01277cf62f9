// Makes gRPC's timers independent of the wall clock.
//
// gRPC waits through Abseil, which gives the kernel a deadline on CLOCK_REALTIME. When that clock
// is set back, the kernel lengthens the wait by the step, and no deadline, keepalive or
// reconnection happens meanwhile. Abseil has no setting for this. shoald is therefore linked with
// --wrap=syscall, which sends the calls of its statically linked code here.
#include <linux/futex.h>
#include <sys/syscall.h>

#include <algorithm>
#include <cstdint>
#include <ctime>

namespace {

constexpr int64_t kNanosecondsPerSecond = 1'000'000'000;
// Abseil caches the time, so a deadline may be computed from the time before a step. gRPC's timer
// threads check their timers and wait again when a wait ends early.
constexpr int64_t kMaxWaitSeconds = 60;

timespec monotonic_deadline(const timespec& deadline) {
  timespec wall{};
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &wall);
  clock_gettime(CLOCK_MONOTONIC, &now);
  const int64_t seconds = std::clamp<int64_t>(deadline.tv_sec - wall.tv_sec, -1, kMaxWaitSeconds);
  const int64_t left = seconds * kNanosecondsPerSecond + deadline.tv_nsec - wall.tv_nsec;
  const int64_t nanoseconds = now.tv_nsec + std::max<int64_t>(left, 0);
  return {now.tv_sec + nanoseconds / kNanosecondsPerSecond, nanoseconds % kNanosecondsPerSecond};
}

}  // namespace

// NOLINTBEGIN(bugprone-reserved-identifier,performance-no-int-to-ptr): the linker sets these names,
// and system calls pass pointers as numbers.
extern "C" long __real_syscall(long number, ...);

// On amd64 and arm64, a variadic caller passes integers as it does to this signature.
extern "C" long __wrap_syscall(long number, long first, long operation, long third, long timeout,
                               long fifth, long sixth) {
  if (number != SYS_futex || (operation & FUTEX_CLOCK_REALTIME) == 0 || timeout == 0) {
    return __real_syscall(number, first, operation, third, timeout, fifth, sixth);
  }
  const timespec deadline = monotonic_deadline(*reinterpret_cast<const timespec*>(timeout));
  return __real_syscall(number, first, operation & ~FUTEX_CLOCK_REALTIME, third, &deadline, fifth,
                        sixth);
}
// NOLINTEND(bugprone-reserved-identifier,performance-no-int-to-ptr)
