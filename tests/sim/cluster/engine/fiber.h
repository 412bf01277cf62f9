// Fiber runs a function on a stack of its own, so that the function can pause in the middle.
#pragma once

#include <ucontext.h>

#include <cstddef>
#include <exception>
#include <functional>

namespace shoal::cluster_sim {

class Fiber {
 public:
  // `body` must never return. The first resume() calls it.
  explicit Fiber(std::function<void()> body);
  // As in a killed process, no destructor runs for the objects on the stack.
  ~Fiber();
  Fiber(const Fiber&) = delete;
  Fiber& operator=(const Fiber&) = delete;

  // Runs the body until it calls suspend(). An exception that ends the body is thrown from here.
  void resume();
  void suspend();

 private:
  static void enter();

  const std::function<void()> body_;
  void* const stack_;
  ucontext_t own_{};
  ucontext_t caller_{};
  std::exception_ptr thrown_;
  // The sanitizers need these three to follow the switches.
  [[maybe_unused]] const void* caller_stack_ = nullptr;
  [[maybe_unused]] size_t caller_stack_size_ = 0;
  [[maybe_unused]] void* sanitizer_fiber_ = nullptr;
};

}  // namespace shoal::cluster_sim
