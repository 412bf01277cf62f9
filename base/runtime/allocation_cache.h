// Switches jemalloc's cache of free memory on or off for the calling thread.
//
// The cache makes allocations several times faster, but it is most of a waiting thread's memory.
// shoald has dozens of waiting threads, so its threads start without a cache (node/main.cc). Only
// those that allocate a lot switch it on.
#pragma once

#include <cstddef>

// jemalloc's control function. It is null in a program that uses another allocator.
extern "C" __attribute__((weak)) int mallctl(const char* name, void* old_value, size_t* old_size,
                                             void* new_value, size_t new_size);

namespace shoal {

inline void use_allocation_cache(bool enabled = true) {
  if (mallctl == nullptr) return;
  mallctl("thread.tcache.enabled", nullptr, nullptr, &enabled, sizeof enabled);
}

}  // namespace shoal
