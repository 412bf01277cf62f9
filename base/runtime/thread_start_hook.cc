// Replaces pthread_create() in the programs that link this file; see thread_start.h. That also
// covers the threads of libraries, such as RocksDB's.
#include <dlfcn.h>
#include <pthread.h>

#include <atomic>
#include <cerrno>
#include <thread>

#include "base/runtime/shortage_log.h"
#include "base/runtime/system_ports.h"
#include "base/runtime/thread_start.h"

extern "C" int pthread_create(pthread_t* thread, const pthread_attr_t* attributes,
                              void* (*run)(void*), void* argument) noexcept {
  using Create = int (*)(pthread_t*, const pthread_attr_t*, void* (*)(void*), void*);
  static const auto create = reinterpret_cast<Create>(dlsym(RTLD_NEXT, "pthread_create"));
  static std::atomic<int> waiting{0};
  const bool optional = shoal::OptionalThreads::active();
  // A pool must not take the thread that another caller is waiting for.
  if (optional && waiting > 0) return EAGAIN;
  while (true) {
    const int error = create(thread, attributes, run, argument);
    if (error != EAGAIN) return error;
    shoal::ShortageLog::of_process().note(
        shoal::Shortage::kProcesses, "shoald cannot start a thread", shoal::SystemClock().now());
    // std::thread passes no attributes. gRPC and the Docker API do, and they handle the error.
    if (optional || attributes != nullptr) return error;
    // This wait has no deadline, because the caller's only alternative is to abort.
    ++waiting;
    std::this_thread::sleep_for(shoal::kThreadRetryInterval);
    --waiting;
  }
}
