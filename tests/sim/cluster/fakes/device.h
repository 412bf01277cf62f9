// Device is something outside of the daemon that takes time to answer, and may be slow or hung: a
// disk or containerd.
#pragma once

#include <algorithm>
#include <utility>
#include <vector>

#include "tests/sim/cluster/engine/process.h"

namespace shoal::cluster_sim {

class Device {
 public:
  // An `ordered` device completes its operations in the order in which they were submitted.
  Device(World& world, bool ordered) : world_(world), ordered_(ordered) {}

  // Calls `done` on the strand after one to two times `latency`, unless the process exits first.
  void submit(Process& process, Duration latency, Job done) {
    Instant when = world_.now() + world_.between(latency, latency * 2) * slowdown_;
    if (ordered_) when = last_ = std::max(last_, when);
    world_.at(when, [this, process = process.shared_from_this(), done = std::move(done)] {
      held_.emplace_back([process, done] { process->post(done); });
      set_hung(hung_);
    });
  }
  void set_slowdown(int factor) { slowdown_ = factor; }
  void set_hung(bool hung) {
    hung_ = hung;
    if (hung) return;
    for (const Job& complete : std::exchange(held_, {})) complete();
  }

 private:
  World& world_;
  const bool ordered_;
  int slowdown_ = 1;
  bool hung_ = false;
  Instant last_;
  std::vector<Job> held_;
};

}  // namespace shoal::cluster_sim
