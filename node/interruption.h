// Interruption ends slow work on the lifecycle thread when a request that makes it pointless is
// queued behind it.
//
// Thread rule: any thread.
#pragma once

#include <cstddef>
#include <mutex>
#include <stop_token>

namespace shoal::node {

class Interruption {
 public:
  // Work that holds a token, or takes one before the matching end(), is asked to stop.
  void begin() {
    const std::lock_guard lock(mutex_);
    ++requests_;
    source_.request_stop();
  }
  void end() {
    const std::lock_guard lock(mutex_);
    if (--requests_ == 0) source_ = std::stop_source();
  }
  std::stop_token token() const {
    const std::lock_guard lock(mutex_);
    return source_.get_token();
  }

 private:
  mutable std::mutex mutex_;  // guards the rest
  std::stop_source source_;
  size_t requests_ = 0;
};

}  // namespace shoal::node
