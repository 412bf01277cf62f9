#include "tests/sim/cluster/engine/fiber.h"

#include <sys/mman.h>

#include <utility>

#include "base/types/check.h"

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#endif
#ifdef SHOAL_THREAD_SANITIZER
#include <sanitizer/tsan_interface.h>
#endif

namespace shoal::cluster_sim {
namespace {

constexpr size_t kStackBytes = 1U << 20;
constexpr size_t kGuardBytes = 64U << 10;

// makecontext() cannot pass a pointer to the fiber's first function.
Fiber*& resumed_fiber() {
  static Fiber* fiber = nullptr;
  return fiber;
}

}  // namespace

Fiber::Fiber(std::function<void()> body)
    : body_(std::move(body)),
      stack_(mmap(nullptr, kStackBytes, PROT_READ | PROT_WRITE,
                  MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0)) {
  const bool ready = stack_ != MAP_FAILED && mprotect(stack_, kGuardBytes, PROT_NONE) == 0 &&
                     getcontext(&own_) == 0;
  SHOAL_CHECK(ready, "cannot create a fiber's stack");
  own_.uc_stack.ss_sp = stack_;
  own_.uc_stack.ss_size = kStackBytes;
  makecontext(&own_, &Fiber::enter, 0);
  // Otherwise AddressSanitizer's swapcontext() forgets the stack's red zones at each switch.
  own_.uc_stack = {};
#ifdef SHOAL_THREAD_SANITIZER
  sanitizer_fiber_ = __tsan_create_fiber(0);
#endif
}

Fiber::~Fiber() {
#ifdef __SANITIZE_ADDRESS__
  __asan_unpoison_memory_region(stack_, kStackBytes);
#endif
#ifdef SHOAL_THREAD_SANITIZER
  __tsan_destroy_fiber(sanitizer_fiber_);
#endif
  munmap(stack_, kStackBytes);
}

void Fiber::enter() {
  Fiber& self = *resumed_fiber();
#ifdef __SANITIZE_ADDRESS__
  __sanitizer_finish_switch_fiber(nullptr, &self.caller_stack_, &self.caller_stack_size_);
#endif
  try {
    self.body_();
  } catch (...) {
    self.thrown_ = std::current_exception();
  }
  self.suspend();
}

void Fiber::resume() {
  resumed_fiber() = this;
#ifdef __SANITIZE_ADDRESS__
  void* fake_stack = nullptr;
  __sanitizer_start_switch_fiber(&fake_stack, stack_, kStackBytes);
#endif
#ifdef SHOAL_THREAD_SANITIZER
  void* const caller = __tsan_get_current_fiber();
  __tsan_switch_to_fiber(sanitizer_fiber_, 0);
#endif
  swapcontext(&caller_, &own_);
#ifdef SHOAL_THREAD_SANITIZER
  __tsan_switch_to_fiber(caller, 0);
#endif
#ifdef __SANITIZE_ADDRESS__
  __sanitizer_finish_switch_fiber(fake_stack, nullptr, nullptr);
#endif
  if (thrown_) std::rethrow_exception(thrown_);
}

void Fiber::suspend() {
#ifdef __SANITIZE_ADDRESS__
  void* fake_stack = nullptr;
  __sanitizer_start_switch_fiber(&fake_stack, caller_stack_, caller_stack_size_);
#endif
  swapcontext(&own_, &caller_);
#ifdef __SANITIZE_ADDRESS__
  __sanitizer_finish_switch_fiber(fake_stack, &caller_stack_, &caller_stack_size_);
#endif
}

}  // namespace shoal::cluster_sim
