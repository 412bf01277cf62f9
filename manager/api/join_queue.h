// JoinQueue starts the joins that a manager has admitted, a few at a time and in their order.
//
// A slow leader serves fewer joins than the rate limit admits. Every join would then reach the head
// of the queue just before its deadline, and none would finish in time. So a join that has spent
// half of its time in the queue is refused instead of started, and its client tries again.
#pragma once

#include <deque>
#include <functional>
#include <utility>

#include "base/types/time.h"

namespace shoal::manager {

class JoinQueue {
 public:
  // Signing takes milliseconds on the strand that also sends raft's heartbeats. A whole burst in
  // one turn would cost the leader its office.
  static constexpr size_t kMaxRunning = 8;

  struct Join {
    std::function<void()> start;  // leads to one call of finished(), possibly before it returns
    std::function<void()> refuse;
  };

  void add(Join join, Duration time_left, Instant now) {
    waiting_.emplace_back(now + time_left / 2, std::move(join));
    start_waiting(now);
  }

  void finished(Instant now) {
    --running_;
    start_waiting(now);
  }

 private:
  // A join that fails immediately comes back here, so the outermost loop starts the next one. That
  // also answers every waiting join when the manager stops.
  void start_waiting(Instant now) {
    if (std::exchange(starting_, true)) return;
    while (!waiting_.empty()) {
      const bool late = now > waiting_.front().first;
      if (!late && running_ == kMaxRunning) break;
      const Join join = std::move(waiting_.front().second);
      waiting_.pop_front();
      if (late) {
        join.refuse();
      } else {
        ++running_;
        join.start();
      }
    }
    starting_ = false;
  }

  std::deque<std::pair<Instant, Join>> waiting_;  // each with its latest start
  size_t running_ = 0;
  bool starting_ = false;
};

}  // namespace shoal::manager
