// A fake strand and clock for the tests of a Worker's parts.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <set>
#include <utility>

#include "base/ports/ports.h"

namespace shoal::worker::fakes {

// The strand and the clock: work runs in run(), time passes in advance().
class FakeLoop final : public Clock {
 public:
  class LoopTimer final : public Timer {
   public:
    explicit LoopTimer(FakeLoop& loop) : loop_(loop) { loop_.timers_.insert(this); }
    ~LoopTimer() override { loop_.timers_.erase(this); }
    void wake_at(Instant when, std::function<void()> callback) override {
      when_ = when;
      callback_ = std::move(callback);
    }
    void cancel() override { callback_ = nullptr; }

   private:
    friend class FakeLoop;
    FakeLoop& loop_;
    Instant when_;
    std::function<void()> callback_;
  };

  Instant now() const override { return now_; }
  WallTime wall() const override { return {now_.nanoseconds + 1'700'000'000'000'000'000}; }
  void post(std::function<void()> work) { queue_.push_back(std::move(work)); }
  // Returns false if no work was queued.
  bool run_one() {
    if (queue_.empty()) return false;
    const auto work = std::move(queue_.front());
    queue_.pop_front();
    work();
    return true;
  }
  void run() {
    while (run_one()) {
    }
  }
  void advance(Duration duration) {
    const Instant until = now_ + duration;
    run();
    while (true) {
      LoopTimer* next = nullptr;
      for (LoopTimer* timer : timers_) {
        const bool due = timer->callback_ && timer->when_ <= until;
        if (due && (next == nullptr || timer->when_ < next->when_)) next = timer;
      }
      if (next == nullptr) break;
      now_ = std::max(now_, next->when_);
      std::exchange(next->callback_, nullptr)();
      run();
    }
    now_ = until;
  }

 private:
  Instant now_{1'000'000'000};
  std::deque<std::function<void()>> queue_;
  std::set<LoopTimer*> timers_;
};

}  // namespace shoal::worker::fakes
