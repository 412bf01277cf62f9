// LeaseReconciler reconciles this host's overlay leases with those that the leader assigns.
//
//   - An assigned lease that this host neither uses nor holds is released.
//   - A lease is lost if a complete update lacks it, provided that the update's stream was opened
//     after the lease was allocated. Its endpoint is then removed.
//   - Within one generation of the cluster, only an operator ends a lease that its node holds.
//   - The endpoint of a task is created and released with the task, and never by this host.
//
// The strand owns it.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "worker/overlay/leases.h"
#include "worker/overlay/worker_context.h"

namespace shoal::worker {

class LeaseReconciler {
 public:
  // `advertise` announces an endpoint whose rank has changed.
  LeaseReconciler(WorkerContext& context, OverlayLeases& leases,
                  std::function<void(const Attachment&)> advertise);

  void release_if_orphan(const manager::Endpoint& assigned);
  void reconcile(const AssignmentChange& change);
  // Checks the leases that the LeaseKeeper has from an earlier process, or an earlier membership.
  void review_held();
  void on_session_lost();
  void set_trust(LeaseTrust trust);
  // Ends all held leases. Returns the parked ones, which the caller must release.
  std::vector<manager::Endpoint> give_up_held();

  uint64_t orphans_released() const { return orphans_; }

 private:
  LeaseKeeper& keeper() const { return context_.ports.sandboxes.leases(); }
  std::vector<EndpointId> held() const;
  void revoke(const EndpointId& id);
  void confirm(const EndpointId& id);

  WorkerContext& context_;
  OverlayLeases& leases_;
  const std::function<void(const Attachment&)> advertise_;
  std::optional<Instant> opened_;  // of the stream with the last complete update
  bool current_ = false;           // That stream is still open.
  uint64_t orphans_ = 0;
};

}  // namespace shoal::worker
