// Moves threads into other Linux namespaces. No other product code calls setns() or unshare().
//
// A thread that has changed its namespace must not run unrelated work afterwards. Use
// call_in_namespace(), or on_disposable_thread() if the work visits several namespaces.
//
// Thread rule: any thread.
#pragma once

#include <sched.h>

#include <cerrno>
#include <future>
#include <type_traits>

#include "base/runtime/thread_start.h"

namespace shoal {

enum class NamespaceType { kAny = 0, kMount = CLONE_NEWNS, kNetwork = CLONE_NEWNET };

// Moves the calling thread into the namespace `fd`. On failure, it returns false and sets errno.
[[nodiscard]] inline bool enter_namespace(int fd, NamespaceType type) {
  // The kernel refuses a mount namespace to a thread that shares its root directory with others.
  if (type == NamespaceType::kMount && unshare(CLONE_FS) != 0) return false;
  return setns(fd, static_cast<int>(type)) == 0;
}

// Moves the calling thread into a new namespace. On failure, it returns false and sets errno.
[[nodiscard]] inline bool enter_new_namespace(NamespaceType type) {
  return unshare(static_cast<int>(type)) == 0;
}

// Calls `work` on a thread that ends with it, waits, and returns the result. If the host refuses
// the thread, it calls `on_failure` instead, with EAGAIN in errno.
template <typename Work, typename OnFailure = Error (*)()>
std::invoke_result_t<Work> on_disposable_thread(const Work& work,
                                                const OnFailure& on_failure = &thread_refused) {
  std::future<std::invoke_result_t<Work>> result;
  const auto call = [&work] { return work(); };
  if (try_start_thread([&] { result = std::async(std::launch::async, call); })) return result.get();
  errno = EAGAIN;
  return on_failure();
}

// Calls `work` on a disposable thread inside the namespace `fd`, and returns the result. If the
// thread cannot start or enter, it calls `on_failure` instead, which can read errno.
template <typename Work, typename OnFailure>
auto call_in_namespace(int fd, NamespaceType type, const Work& work, const OnFailure& on_failure) {
  return on_disposable_thread(
      [&]() -> std::invoke_result_t<Work> {
        if (!enter_namespace(fd, type)) return on_failure();
        return work();
      },
      on_failure);
}

}  // namespace shoal
