// LeaseDuties decides when a container's core (core.h) releases its leases or reviews its networks.
//
// A container keeps its leases while it runs, while it waits for its restart policy, and between
// the two halves of a `restart`.
#pragma once

#include <optional>

#include "containers/lifecycle/messages.h"

namespace shoal::worker::lifecycle {

class LeaseDuties {
 public:
  // The client of a `restart` may vanish after the stop.
  static constexpr Duration kRestartHold = std::chrono::seconds(30);

  void note(bool has_leases) { has_leases_ = has_leases_ || has_leases; }
  void request_review() { review_ = true; }
  void hold_for_restart(bool hold, Instant now) {
    held_until_ = hold ? std::optional(now + kRestartHold) : std::nullopt;
  }

  // Returns whether due() will have a step, now or later.
  bool pending(const State& state) const { return state.is_active() ? review_ : has_leases_; }
  std::optional<Step::Kind> due(const State& state, Instant now) const {
    if (!pending(state)) return std::nullopt;
    if (state.is_active()) return Step::Kind::kReviewNetworks;
    if (held_until_ && now < *held_until_) return std::nullopt;
    return Step::Kind::kReleaseLeases;
  }
  void finish(Step::Kind step, const Status& status) {
    (step == Step::Kind::kReviewNetworks ? review_ : has_leases_) = !status.ok();
  }

 private:
  bool has_leases_ = false;
  bool review_ = false;
  std::optional<Instant> held_until_;
};

}  // namespace shoal::worker::lifecycle
