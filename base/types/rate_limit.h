// RateLimit is a token bucket: it grants `burst` tokens at once, and `per_second` in the long run.
// It starts full. take() and reserve() may overdraw it, and the next tokens then come later.
#pragma once

#include <algorithm>
#include <cmath>

#include "base/types/time.h"

namespace shoal {

class RateLimit {
 public:
  RateLimit(double per_second, double burst)
      : per_nanosecond_(per_second / 1e9), burst_(burst), tokens_(burst) {}

  // Takes one token, if there is a whole one.
  bool allow(Instant now) {
    refill(now);
    if (tokens_ < 1) return false;
    take(1);
    return true;
  }

  // Takes the tokens, and returns how long the caller must wait before it uses them.
  Duration reserve(Instant now, double tokens) {
    refill(now);
    take(tokens);
    return Duration(std::llround(std::max(-tokens_, 0.0) / per_nanosecond_));
  }

  void refill(Instant now) {
    if (now <= refilled_at_) return;
    const auto passed = static_cast<double>((now - refilled_at_).count());
    tokens_ = std::min(burst_, tokens_ + passed * per_nanosecond_);
    refilled_at_ = now;
  }
  Instant refilled_at() const { return refilled_at_; }
  bool empty() const { return tokens_ <= 0; }
  void take(double tokens) { tokens_ -= tokens; }
  // Returns when the bucket will no longer be empty.
  Instant ready() const {
    if (!empty()) return refilled_at_;
    const double wait = std::floor(-tokens_ / per_nanosecond_);
    return refilled_at_ + Duration(static_cast<int64_t>(wait) + 1);
  }

 private:
  double per_nanosecond_;
  double burst_;
  double tokens_;
  Instant refilled_at_;
};

}  // namespace shoal
