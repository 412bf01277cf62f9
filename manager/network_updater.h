// NetworkUpdater is the shell of `network update` on the leader. It serves the RPC, and proposes
// the stages that control::NetworkUpdateSteps decides.
//
// Thread rule: strand.
#pragma once

#include <memory>

#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "manager/api/cluster_call.h"
#include "manager/api/replica.h"
#include "manager/control/network_update_steps.h"
#include "manager/dispatcher/dispatcher.h"

namespace shoal::manager {

class NetworkUpdater {
 public:
  NetworkUpdater(Strand& strand, Clock& clock, Replica& replica, const Dispatcher& dispatcher);

  void store_changed();
  void leader_changed();
  void stop();
  void reported(const NodeId& node, const NetworkProgress& progress) {
    steps_.reported(node, progress);
  }
  // Serves control.Cluster/UpdateNetwork. A repeated call joins the update of the first one.
  void serve(const std::shared_ptr<ClusterCall>& call, const StatusDone& done);

 private:
  void tick();
  Status begin(const std::shared_ptr<ClusterCall>& call, const StatusDone& done);
  Status follow(const ClusterCall& call) const;

  Clock& clock_;
  Replica& replica_;
  const Dispatcher& dispatcher_;
  control::NetworkUpdateSteps steps_;
  std::unique_ptr<Timer> timer_;
  bool tick_due_ = false;
  Lifetime lifetime_;
};

}  // namespace shoal::manager
