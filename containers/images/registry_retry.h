// RegistryRetry decides whether and when a pull or a push repeats a failed request.
//
// Before the registry has answered, only a broken connection is retried, so that a wrong address
// fails quickly. Afterwards, the registry may also be restarting.
#pragma once

#include <chrono>
#include <optional>
#include <stop_token>

#include "base/types/error.h"

namespace shoal::worker {

class RegistryRetry {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // The registry has just served a part of the transfer, so it may now be away for a while.
  void note_progress(Time now);
  bool has_progress() const { return outage_ends_.has_value(); }

  // Returns the delay before the next attempt, or nothing if `error` is final.
  std::optional<std::chrono::milliseconds> delay_after(const Error& error, Time now);

 private:
  int failures_ = 0;
  std::optional<Time> outage_ends_;
};

// Blocks for `delay`, or until a stop is requested.
void pause_before_retry(std::chrono::milliseconds delay, const std::stop_token& stop);

}  // namespace shoal::worker
