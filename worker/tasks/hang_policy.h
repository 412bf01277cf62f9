// HangPolicy decides, for TaskCore, which tasks wait while the node's disk or containerd hangs, and
// when a task that has not started is given up. It is a pure core with one owner.
//
// It acts only while the node's status in the store names the hang. The scheduler then avoids the
// node, so a replacement goes elsewhere if it can.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/types/time.h"
#include "model/services.h"

namespace shoal::worker {

struct Hang {
  bool stored = false;   // The node's status names a hang. It lags behind the probes.
  std::string cause;     // It is empty while the probes pass.
  bool runtime = false;  // containerd hangs. With only a stalled disk, a start may still succeed.

  friend bool operator==(const Hang&, const Hang&) = default;
};

class HangPolicy {
 public:
  // A task that arrives during a hang probably has no other node. It waits for as long as the hang
  // has lasted, within these limits, so that its slot does not fill the log with new tasks.
  static constexpr Duration kMinWait = std::chrono::seconds(5);
  static constexpr Duration kMaxWait = std::chrono::minutes(2);
  // An earlier daemon may have given a task up in a report that is not committed yet. The leader
  // proposes the end of the hang after that report, so the task waits for it, but only this long.
  static constexpr Duration kMaxReportDelay = std::chrono::seconds(30);

  void set(Hang hang, Instant now);
  const Hang& hang() const { return hang_; }
  bool gives_up() const { return hang_.stored && !hang_.cause.empty(); }
  // Returns whether a task must not take its next step toward running. `inherited` means that an
  // earlier daemon may have had the task.
  bool holds(bool inherited) const;

  // Sets a deadline for a task that has not started, unless it has one.
  void watch(const manager::TaskId& task, Instant now);
  std::vector<manager::TaskId> take_due(Instant now);
  // Returns true if inherited tasks are no longer held.
  bool tick(Instant now);
  Instant next_deadline() const;

  // A task was given up during an operation, and that operation has returned.
  void abandoned(const manager::TaskId& task) { abandoned_.insert(task); }
  void returned(const manager::TaskId& task) { abandoned_.erase(task); }

 private:
  Hang hang_;
  Instant since_;                             // when gives_up() became true
  Instant inherited_until_ = Instant::max();  // max: inherited tasks are not held
  std::map<manager::TaskId, Instant> deadlines_;
  std::set<manager::TaskId> abandoned_;
};

}  // namespace shoal::worker
