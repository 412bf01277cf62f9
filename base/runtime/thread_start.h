// Starting a thread on a host that has reached a limit on processes.
//
// The daemons link thread_start_hook.cc. In them, std::thread and std::async wait until the kernel
// grants a thread, instead of throwing. Code that can do without the thread uses
// try_start_thread(). Either way, the failure raises a warning (shortage_log.h).
//
// Thread rule: any thread.
#pragma once

#include <chrono>
#include <system_error>
#include <utility>

namespace shoal {

inline constexpr std::chrono::milliseconds kThreadRetryInterval{100};

// While one exists, a thread that the calling thread cannot start throws std::system_error.
class OptionalThreads {
 public:
  OptionalThreads() : before_(std::exchange(active_, true)) {}
  ~OptionalThreads() { active_ = before_; }
  OptionalThreads(const OptionalThreads&) = delete;
  OptionalThreads& operator=(const OptionalThreads&) = delete;

  static bool active() { return active_; }

 private:
  static inline thread_local bool active_ = false;
  const bool before_;
};

// Calls `start`, and returns false if the thread that it creates was refused. It never waits.
template <typename Start>
[[nodiscard]] bool try_start_thread(const Start& start) {
  const OptionalThreads optional;
  try {
    start();
    return true;
  } catch (const std::system_error&) {
    return false;
  }
}

}  // namespace shoal
