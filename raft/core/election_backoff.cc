#include "raft/core/election_backoff.h"

#include <algorithm>

#include "base/types/mark.h"

namespace shoal::raft {

void ElectionBackoff::on_deposed(Term term, Instant now) {
  deposed_in_ = term;
  deposed_at_ = now;
}

void ElectionBackoff::on_message(const Message& message, Instant now) {
  if (calm_period_ == Duration{0}) return;
  if (message.short_term > short_term_ && message.short_term <= message.term) {
    SHOAL_MARK("back-off: adopted from another member");
    short_term_ = message.short_term;
    extend(std::chrono::milliseconds(message.backoff_ms), now);
  }
  if (deposed_in_ > short_term_ && now - deposed_at_ < timeout_ * kBackoffFactors.back()) {
    SHOAL_MARK("back-off: raised by a deposed leader");
    short_term_ = deposed_in_;
    extend(time_to_calm(level(now) + 1), now);
  }
}

void ElectionBackoff::on_silence(Duration silence, Instant now) {
  for (size_t held = level(now); held > 0; --held) {
    if (silence < timeout_ * kBackoffFactors.at(held - 1) / 2) continue;
    SHOAL_MARK("back-off: prolonged by a silence");
    return extend(time_to_calm(held), now);
  }
}

void ElectionBackoff::report(Message& message, Instant now) const {
  if (now >= ends_) return;
  message.short_term = short_term_;
  message.backoff_ms = static_cast<uint32_t>((ends_ - now) / std::chrono::milliseconds(1));
}

size_t ElectionBackoff::level(Instant now) const {
  size_t level = 0;
  while (level < kMaxLevel && now + time_to_calm(level) < ends_) ++level;
  return level;
}

void ElectionBackoff::extend(Duration time, Instant now) {
  ends_ = std::max(ends_, now + std::min(time, time_to_calm(kMaxLevel)));
}

}  // namespace shoal::raft
