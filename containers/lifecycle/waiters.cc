#include "containers/lifecycle/waiters.h"

#include <algorithm>

namespace shoal::worker::lifecycle {

void Waiters::hang_up(ClientId client) {
  std::erase_if(waits_, [client](const auto& wait) { return wait.first == client; });
}

bool Waiters::any(bool Stopper::* wish) const { return std::ranges::any_of(stoppers_, wish); }

std::optional<bool> Waiters::volumes() const {
  std::optional<bool> all;
  for (const Stopper& stopper : stoppers_) all = std::max(all, stopper.volumes);
  return all;
}

Instant Waiters::next_deadline() const {
  if (stoppers_.empty()) return Instant::max();
  return std::ranges::min_element(stoppers_, {}, &Stopper::deadline)->deadline;
}

Stopper Waiters::take_overdue() {
  const auto earliest = std::ranges::min_element(stoppers_, {}, &Stopper::deadline);
  const Stopper stopper = *earliest;
  stoppers_.erase(earliest);
  return stopper;
}

std::vector<Reply> Waiters::take_replies(const State& state, const Outcome& outcome) {
  std::vector<Reply> replies;
  for (const auto& [client, until] : std::exchange(waits_, {})) {
    const bool for_removal = until == Wait::Until::kRemoved;
    const bool due =
        for_removal ? !outcome.removal && !outcome.will_retry
                    : outcome.exited && (until != Wait::Until::kInactive || !state.is_active());
    if (due || outcome.gone) {
      replies.push_back({client, for_removal ? outcome.removal : ok_status(), state.exit_code});
    } else {
      waits_.emplace_back(client, until);
    }
  }
  for (const Stopper& stopper : std::exchange(stoppers_, {})) {
    if (stopper.client == kNoClient) continue;
    replies.push_back(
        {stopper.client, stopper.removes ? outcome.removal : ok_status(), state.exit_code});
  }
  return replies;
}

}  // namespace shoal::worker::lifecycle
