#include "manager/orchestrator/leader_gaps.h"

#include <algorithm>
#include <utility>

namespace shoal::manager {

void LeaderGaps::leader_changed(bool has_leader, WallTime now) {
  if (has_leader) return add(std::exchange(leaderless_since_, std::nullopt).value_or(now), now);
  if (!leaderless_since_) leaderless_since_ = now;
}

// This also drops the gaps that lie ahead after the clock was set back.
void LeaderGaps::add(WallTime from, WallTime now) {
  from = std::min(from, now);
  for (; !gaps_.empty() && gaps_.back().to >= from; gaps_.pop_back()) {
    from = std::min(from, gaps_.back().from);
  }
  gaps_.push_back({from, now + kReconnectTime});
  if (gaps_.size() > kMaxLeaderGaps) gaps_.pop_front();
}

WallTime LeaderGaps::end_of_wait(WallTime since, Duration wait, WallTime now) const {
  WallTime end = since + wait;
  auto gap = std::ranges::upper_bound(gaps_, since, {}, &Gap::to);
  for (; gap != gaps_.end() && gap->from < end; ++gap) {
    if (gap->to > now + kReconnectTime) break;  // The clock was set back.
    end = end + (gap->to - std::max(gap->from, since));
  }
  return end;
}

}  // namespace shoal::manager
