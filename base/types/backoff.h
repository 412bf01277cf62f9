// Exponential backoff for retry loops: the delay doubles with each failure, up to a maximum.
#pragma once

#include <algorithm>

#include "base/types/time.h"

namespace shoal {

class Backoff {
 public:
  constexpr Backoff(Duration first, Duration max) : first_(first), max_(max) {}

  // Returns the delay that follows `previous`, for callers that keep no state.
  constexpr Duration after(Duration previous) const {
    return std::max(first_, 2 * std::min(previous, max_ / 2));
  }

  // Records a failure, and returns the delay before the next attempt.
  constexpr Duration next() { return last_ = after(last_); }
  // Records a success.
  constexpr void reset() { last_ = Duration::zero(); }

 private:
  Duration first_;
  Duration max_;
  Duration last_{};
};

}  // namespace shoal
