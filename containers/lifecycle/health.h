// HealthMonitor schedules the health checks of one container, and turns their results into its
// health, by the rules of moby's daemon/health.go. At most one check of a run is in progress, and
// the interval begins when a check ends.
#pragma once

#include <cstdint>
#include <optional>

#include "containers/lifecycle/messages.h"

namespace shoal::worker::lifecycle {

class HealthMonitor {
 public:
  static constexpr Duration kDefaultStartInterval = std::chrono::seconds(5);

  // `settings` must outlive the monitor. While they are absent, it schedules no check.
  explicit HealthMonitor(const std::optional<HealthSettings>& settings) : settings_(settings) {}

  // Call these when a run begins or is adopted, when `state.paused` changes, and when a run ends.
  void begin(const State& state, Moment at);
  void pause_changed(const State& state, Moment at);
  void end();

  Instant next_deadline() const { return due_; }
  // Call this when the deadline has passed.
  Probe launch();
  // Updates `state`, and adds the log entry, the event and the notification to `change`.
  void finish(const Probed& probed, State& state, Publish& change, Moment at);

 private:
  void schedule(const State& state, Moment at);

  const std::optional<HealthSettings>& settings_;
  Instant due_ = Instant::max();
  uint64_t launched_ = 0;
  bool in_progress_ = false;  // The check with the number launched_ has not ended.
  bool interrupted_ = false;  // A pause froze that check, so its result means nothing.
  bool has_result_ = false;   // This daemon has a result from the current run.
};

}  // namespace shoal::worker::lifecycle
