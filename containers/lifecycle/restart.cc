#include "containers/lifecycle/restart.h"

#include <algorithm>

namespace shoal::worker {

std::optional<Duration> restart_delay(const RestartPolicy& policy, const Ended& ended) {
  const bool failed = ended.exit_code != 0;
  const bool retries_left = policy.most_retries == 0 || ended.restarts < policy.most_retries;
  const bool again = policy.condition == RestartCondition::kOnFailure
                         ? failed && retries_left
                         : policy.condition != RestartCondition::kNo;
  if (!again || ended.stopped) return std::nullopt;
  if (ended.ran >= kLastingRun || ended.last_delay == Duration::zero()) return kFirstRestartDelay;
  return std::min(ended.last_delay * 2, kLongestRestartDelay);
}

bool starts_with_host(const RestartPolicy& policy, bool stopped) {
  return policy.condition == RestartCondition::kAlways ||
         (policy.condition == RestartCondition::kUnlessStopped && !stopped);
}

}  // namespace shoal::worker
