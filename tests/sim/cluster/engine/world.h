// World is the virtual time of one run, on the calendar of the gossip simulator. Everything that
// happens is one of its events, so a run depends only on its seed.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/ports/ports.h"
#include "tests/sim/gossip/engine.h"

namespace shoal::cluster_sim {

using Job = std::function<void()>;
using namespace std::chrono_literals;  // NOLINT(google-build-using-namespace)

class World final : public Clock {
 public:
  // With `trace`, the daemons' logs and the run's events go to standard output.
  World(uint64_t seed, bool trace) : rng_(seed), trace_(trace) {}

  // During an event, the time includes what that event has spent so far.
  Instant now() const override { return time_ + spent_; }
  WallTime wall() const override { return {kWallAtStart + now().nanoseconds + stepped_.count()}; }
  // Steps the wall clocks of all hosts.
  void step_clocks(Duration step) { stepped_ += step; }
  void spend(Duration time) { spent_ += time; }

  // `owner` lives until the event has run. An event that captures only plain pointers and numbers
  // needs no allocation.
  void at(Instant when, Job event, std::shared_ptr<void> owner = nullptr);
  void after(Duration delay, Job event) { at(now() + delay, std::move(event)); }
  // Calls `event` at this interval for the rest of the run.
  void every(Duration interval, const Job& event);
  void run_for(Duration time);
  // Runs until `holds` returns true, which it returns, but for at most `timeout`.
  bool run_until(Duration timeout, const std::function<bool()>& holds);

  Rng& rng() { return rng_; }
  Duration between(Duration least, Duration most);
  bool tracing() const { return trace_; }
  void trace(std::string_view who, std::string_view text) const;
  // It covers the time of every event so far.
  uint64_t digest() const { return digest_; }

 private:
  static constexpr int64_t kWallAtStart = 1'800'000'000'000'000'000;

  struct Event {
    Job job;
    std::shared_ptr<void> owner;
  };

  gossip::sim::Calendar calendar_;
  std::vector<Event> events_;
  std::vector<uint32_t> free_slots_;  // of events_
  Instant time_{1'000'000'000};
  Duration spent_{};
  Duration stepped_{};
  SeededRng rng_;
  uint64_t digest_ = 0;
  bool trace_;
};

template <typename Id>
Id random_id(Rng& rng) {
  std::array<uint8_t, 16> bytes{};
  rng.fill(bytes);
  return Id::from_random(bytes);
}

inline double seconds_of(Duration time) { return std::chrono::duration<double>(time).count(); }

}  // namespace shoal::cluster_sim
