// When a container that ended starts again, as Docker does it. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "base/types/time.h"

namespace shoal::worker {

enum class RestartCondition { kNo, kOnFailure, kAlways, kUnlessStopped };

struct RestartPolicy {
  RestartCondition condition = RestartCondition::kNo;
  uint32_t most_retries = 0;  // of kOnFailure; 0: no bound
};

struct Ended {
  int32_t exit_code = 0;
  bool stopped = false;   // somebody wanted it to end
  uint32_t restarts = 0;  // since somebody started it
  Duration ran{};
  Duration last_delay{};  // before it ran; zero: it was started by somebody
};

// The delay doubles from this to that, and begins anew after a run that lasted.
inline constexpr Duration kFirstRestartDelay = std::chrono::milliseconds(100);
inline constexpr Duration kLongestRestartDelay = std::chrono::minutes(1);
inline constexpr Duration kLastingRun = std::chrono::seconds(10);

// Nothing: it stays as it is.
std::optional<Duration> restart_delay(const RestartPolicy& policy, const Ended& ended);

// Whether a container that ran when its host went down starts with it.
bool starts_with_host(const RestartPolicy& policy, bool stopped);

}  // namespace shoal::worker
