// Device is something outside of the daemon that takes time to answer, and may be slow or hung: a
// disk or containerd.
#pragma once

#include <algorithm>
#include <utility>
#include <vector>

#include "base/types/result.h"
#include "tests/sim/cluster/engine/process.h"

namespace shoal::cluster_sim {

class Device {
 public:
  // An `ordered` device completes its operations in the order in which they were submitted.
  Device(World& world, bool ordered) : world_(world), ordered_(ordered) {}

  // Calls `done` after one to two times `latency`, outside of any process.
  void complete(Duration latency, Job done) {
    Instant when = world_.now() + world_.between(latency, latency * 2) * slowdown_;
    if (ordered_) when = last_ = std::max(last_, when);
    world_.at(when, [this, done = std::move(done)] { hung_ ? held_.push_back(done) : done(); });
  }
  // Does the same, but calls `done` on the strand, unless the process exits first.
  void submit(Process& process, Duration latency, Job done) {
    complete(latency, [process = process.shared_from_this(), done = std::move(done)]() mutable {
      process->post(std::move(done));
    });
  }
  Status check_room() const {
    return full_ ? Status(resource_exhausted("No space left on device")) : ok_status();
  }

  int slowdown() const { return slowdown_; }
  bool hung() const { return hung_; }
  bool full() const { return full_; }
  // Every write to a full disk fails.
  void set_full(bool full) { full_ = full; }
  void set_slowdown(int factor) { slowdown_ = factor; }
  // A hang that ends and begins again within one event lets nothing through.
  void set_hung(bool hung) {
    hung_ = hung;
    if (hung || held_.empty()) return;
    world_.at(world_.now(), [this] {
      if (hung_) return;
      for (const Job& done : std::exchange(held_, {})) done();
    });
  }

 private:
  World& world_;
  const bool ordered_;
  int slowdown_ = 1;
  bool hung_ = false;
  bool full_ = false;
  Instant last_;
  std::vector<Job> held_;
};

}  // namespace shoal::cluster_sim
