// ElectionBackoff lengthens the election timeout after short terms, and shortens it after calm.
//
// A term is short if its leader was deposed although it was alive and within reach. Only that
// leader can know this, so it starts the back-off and reports it in all of its messages. A crash,
// a transfer and a long partition do not count, because a longer timeout would not have helped.
//
// Each short term raises the timeout by one level, and each calm period lowers it by one. A member
// adopts the report of a term only once, so reports that circulate cannot prolong the back-off.
// Members may disagree on the level at any time. Nothing is stored on disk.
#pragma once

#include <array>

#include "base/types/time.h"
#include "raft/types.h"

namespace shoal::raft {

// The steps are large, so that an overload causes at most two elections on the way up.
inline constexpr std::array<int, 3> kBackoffFactors = {1, 4, 10};

class ElectionBackoff {
 public:
  // `timeout` is the shortest election timeout. A `calm_period` of 0 disables the back-off.
  ElectionBackoff(Duration timeout, Duration calm_period)
      : timeout_(timeout), calm_period_(calm_period) {}

  // This member has lost its leadership of `term` without handing it over.
  void on_deposed(Term term, Instant now);
  void on_message(const Message& message, Instant now);
  // The leader, or the leader's quorum, has been silent for this long. If that would have been a
  // risk at a lower level, the calm period begins again. A silence never raises the level.
  void on_silence(Duration silence, Instant now);

  // Adds the back-off to an outgoing message.
  void report(Message& message, Instant now) const;
  // Returns the multiplier of the election timeout, which is at least 1.
  int factor(Instant now) const { return kBackoffFactors.at(level(now)); }

 private:
  static constexpr size_t kMaxLevel = kBackoffFactors.size() - 1;

  size_t level(Instant now) const;
  Duration time_to_calm(size_t level) const { return calm_period_ * static_cast<int64_t>(level); }
  void extend(Duration time, Instant now);

  const Duration timeout_;
  const Duration calm_period_;
  Term short_term_ = 0;  // the latest that this member knows
  Instant ends_{INT64_MIN};
  Term deposed_in_ = 0;
  Instant deposed_at_;
};

}  // namespace shoal::raft
