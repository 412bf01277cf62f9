// Checks that the host has room for a part's permanent threads before the part is opened. A request
// such as a join or a promotion can still fail at that point, but not halfway (thread_start.h).
#pragma once

#include <pthread.h>

#include <mutex>
#include <vector>

#include "base/runtime/thread_start.h"
#include "base/types/result.h"

namespace shoal {

// No file shows all the limits that apply, so this starts the threads and ends them again. They
// avoid std::thread, whose use of the heap would give each one an arena.
inline Status require_spare_threads(size_t count) {
  const auto wait = [](void* mutex) -> void* {
    const std::lock_guard lock(*static_cast<std::mutex*>(mutex));
    return nullptr;
  };
  const OptionalThreads optional;
  std::mutex starting;
  std::vector<pthread_t> threads;
  {
    const std::lock_guard lock(starting);
    pthread_t thread{};
    while (threads.size() < count && pthread_create(&thread, nullptr, wait, &starting) == 0) {
      threads.push_back(thread);
    }
  }
  for (const pthread_t thread : threads) pthread_join(thread, nullptr);
  return threads.size() == count ? ok_status() : Status(thread_refused());
}

}  // namespace shoal
