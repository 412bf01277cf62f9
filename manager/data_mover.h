// DataMover is the shell of `service move` on the leader. It serves the RPC, and makes the calls
// and the proposals that control::MoveSteps decides.
//
// Thread rule: strand.
#pragma once

#include <memory>
#include <vector>

#include "base/runtime/health.h"
#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "manager/api/cluster_call.h"
#include "manager/api/replica.h"
#include "manager/control/move_steps.h"
#include "manager/dispatcher/server.h"

namespace shoal::manager {

class DataMover {
 public:
  DataMover(Strand& strand, Clock& clock, Replica& replica, DispatcherServer& dispatcher);

  void store_changed();
  void leader_changed();
  void stop();
  // Serves control.Cluster/MoveService.
  void serve(const std::shared_ptr<ClusterCall>& call, const StatusDone& done);

 private:
  void wake_in(Duration delay);
  void tick();
  void send(const control::StorageCall& call);
  void show(std::vector<HealthWarning> warnings);
  // Fills in the response, and returns the command that must be applied before it is sent, if any.
  Result<std::optional<RelocateServices>> begin(const ClusterCall& call);
  void report(const DataMove& move, const ClusterCall& call) const;

  Clock& clock_;
  Replica& replica_;
  DispatcherServer& dispatcher_;
  control::MoveSteps steps_;
  std::unique_ptr<Timer> timer_;
  Instant due_ = Instant::max();  // of the timer
  bool stopped_ = false;
  health::Source health_;
  std::vector<HealthWarning> shown_;
  Lifetime lifetime_;
};

}  // namespace shoal::manager
