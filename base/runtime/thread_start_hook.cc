// Replaces pthread_create() in the programs that link this file; see thread_start.h. That also
// covers the threads of libraries, such as RocksDB's.
#include <dlfcn.h>
#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <thread>

#include "base/runtime/daemon_log.h"
#include "base/runtime/log.h"
#include "base/runtime/shortage_log.h"
#include "base/runtime/system_ports.h"
#include "base/runtime/thread_start.h"

namespace {

// This ends before systemd's watchdog, which would kill the daemon without naming the cause.
constexpr std::chrono::seconds kThreadTimeout{45};

// Neither a half-built part nor a library survives the exception. Containers keep running.
[[noreturn]] void exit_without_thread() {
  shoal::log::error("process",
                    "exiting because a required thread cannot start: raise TasksMax of "
                    "shoald.service, or pids.max of its cgroup seconds={}",
                    kThreadTimeout.count());
  shoal::log::flush();
  _exit(1);
}

}  // namespace

extern "C" int pthread_create(pthread_t* thread, const pthread_attr_t* attributes,
                              void* (*run)(void*), void* argument) noexcept {
  using Create = int (*)(pthread_t*, const pthread_attr_t*, void* (*)(void*), void*);
  static const auto create = reinterpret_cast<Create>(dlsym(RTLD_NEXT, "pthread_create"));
  static std::atomic<int> waiting{0};
  const bool optional = shoal::OptionalThreads::active();
  // A pool must not take the thread that another caller is waiting for.
  if (optional && waiting > 0) return EAGAIN;
  for (std::chrono::milliseconds waited{0};; waited += shoal::kThreadRetryInterval) {
    const int error = create(thread, attributes, run, argument);
    if (error != EAGAIN) return error;
    shoal::ShortageLog::of_process().note(
        shoal::Shortage::kProcesses, "shoald cannot start a thread", shoal::SystemClock().now());
    // std::thread passes no attributes. gRPC and the Docker API do, and they handle the error.
    if (optional || attributes != nullptr) return error;
    if (waited.count() == 0) shoal::log::warn("process", "waiting for a required thread");
    if (waited >= kThreadTimeout) exit_without_thread();
    ++waiting;
    std::this_thread::sleep_for(shoal::kThreadRetryInterval);
    --waiting;
  }
}
