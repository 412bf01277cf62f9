#include "tests/netns/allocated_bytes.h"

#include <atomic>
#include <cstdlib>
#include <new>

namespace {
std::atomic<uint64_t> requested_bytes = 0;
}  // namespace

[[gnu::noinline]] void* operator new(size_t size) {
  requested_bytes.fetch_add(size, std::memory_order_relaxed);
  void* const memory = std::malloc(size);
  if (memory == nullptr) throw std::bad_alloc();
  return memory;
}
// A sanitizer's version of this form would return memory that free() must not get.
[[gnu::noinline]] void* operator new(size_t size, const std::nothrow_t&) noexcept {
  requested_bytes.fetch_add(size, std::memory_order_relaxed);
  return std::malloc(size);
}
[[gnu::noinline]] void operator delete(void* memory) noexcept { std::free(memory); }
[[gnu::noinline]] void operator delete(void* memory, size_t) noexcept { std::free(memory); }

uint64_t shoal::testing::allocated_bytes() { return requested_bytes.load(); }
