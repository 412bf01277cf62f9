// Starting a thread on a host that has reached a limit on processes.
//
// Code on the strand or on a request's path uses try_start_thread() or concurrently(), and fails or
// does without the thread. The permanent threads of a part, and those of libraries, have no such
// way out. The daemons link thread_start_hook.cc, so that std::thread waits for those instead of
// throwing. Either way, the failure raises a warning (shortage_log.h).
//
// Thread rule: any thread.
#pragma once

#include <chrono>
#include <future>
#include <system_error>
#include <utility>

#include "base/types/error.h"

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

inline Error thread_refused() {
  return resource_exhausted(
      "cannot start a thread: raise the limit on processes that `shoal status` names");
}

// Runs `work` on a new thread. If the host has no thread left, the future's get() runs it.
template <typename Work>
auto concurrently(Work&& work) {
  const OptionalThreads optional;
  // An attempt that fails may consume its argument, so each one gets a copy.
  return std::async(std::launch::async | std::launch::deferred, std::as_const(work));
}

}  // namespace shoal
