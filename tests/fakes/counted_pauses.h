// Measures how long threads wait for their timers, without the time that they wait for a CPU.
#pragma once

#include <chrono>
#include <functional>
#include <thread>

namespace shoal {

// Polls `condition`, and returns the sum of the pauses between the polls, or `limit` if it gives
// up. Each poll must make a call on every strand that takes part. A strand that gets no CPU then
// holds up the count, so a busy machine cannot raise the result.
inline std::chrono::nanoseconds pauses_until(const std::function<bool()>& condition,
                                             std::chrono::nanoseconds limit) {
  constexpr std::chrono::milliseconds kPause{2};
  for (std::chrono::nanoseconds paused{}; paused < limit; paused += kPause) {
    if (condition()) return paused;
    std::this_thread::sleep_for(kPause);
  }
  return limit;
}

}  // namespace shoal
