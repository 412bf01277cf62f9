// FakeHost is everything that a container's lifecycle acts on: containerd with its task, snapshot
// and record, the networks, and a volume. It outlives the simulated daemon.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "base/ports/ports.h"
#include "containers/lifecycle/messages.h"

namespace shoal::worker::lifecycle {

class FakeHost {
 public:
  explicit FakeHost(Rng& rng) : rng_(rng) {}

  // Carries out a step without faults. `published` is the state that kSave stores.
  StepDone apply(const Step& step, const State& published, Moment at);
  void store(const State& published);
  // Lets the process exit if its time has come.
  void advance(Moment at);
  Instant next_exit() const;

  // The next daemon knows only the endpoints in the record.
  void lose_daemon();
  void reboot(WallTime at);
  bool has_endpoints() const { return !endpoints_.empty(); }
  bool record_lacks_first_endpoint() const;

  std::optional<State> record;
  bool has_snapshot = false;
  bool holds_volume = false;
  bool holds_leases = false;
  Task task;
  WallTime booted_at;
  int programs_started = 0;
  bool programs_exit = true;  // Whether new programs exit by themselves.

 private:
  StepDone start_task(Moment at);
  StepDone signal(uint32_t number, Moment at);
  StepDone delete_task(Moment at);
  void exit_within(Duration time, int32_t code, Moment at);
  void attach();

  Rng& rng_;
  uint32_t last_pid_ = 100;
  Instant exit_at_ = Instant::max();
  int32_t exit_code_ = 0;
  bool killed_ = false;

  int last_endpoint_ = 0;
  int first_endpoint_ = 0;   // of the current run
  std::set<int> endpoints_;  // on the networks
  std::set<int> orphans_;    // No record lists them. They go with the network namespace.
  std::set<int> listed_;     // in the daemon's memory
  std::set<int> saved_;      // in the record
};

}  // namespace shoal::worker::lifecycle
