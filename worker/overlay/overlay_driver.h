// OverlayDriver is the overlay driver of the attach state machine (worker/sandbox/sandboxes.h). It
// also reconciles this host's endpoints with those that the leader assigns.
//
//   - An assigned endpoint that this host does not have is released.
//   - A local endpoint is removed if a complete update lacks it, provided that the update's stream
//     was opened after the endpoint was allocated.
//   - The endpoint of a task is created and released with the task, and never by this host.
//   - The absence of managers or other nodes never affects an attached endpoint.
//
// The strand owns it, and every callback runs on the strand.
#pragma once

#include <functional>
#include <string>

#include "worker/assignments/cache.h"
#include "worker/overlay/desired_state.h"
#include "worker/overlay/leases.h"

namespace shoal::worker {

class OverlayDriver final : private NetworkDriver {
 public:
  struct Parts {
    KernelSync& kernel;
    DesiredState& desired;
    AssignmentCache& cache;
    Services& services;
    Peers& peers;
    const GossipMembership& membership;
    const NatSites& sites;
  };

  OverlayDriver(WorkerContext& context, const Parts& parts);

  // Registers the driver, restores the stored endpoints, and rolls back interrupted attaches.
  void restore(OverlayRecords records);
  // Gives the restored endpoints their routes, VIPs and DNS records.
  void resume();
  void stop();
  // Removes all endpoints, leaves gossip, and removes all overlays from the kernel. Leases are
  // released if a manager answers. Otherwise the managers release them when they remove the node.
  void leave(std::function<void(Status)> done);

  void on_session() { leases_.on_session(); }
  // Announces every plumbed endpoint again.
  void advertise_all();
  size_t pending_releases() const { return leases_.pending_releases(); }
  uint64_t orphans_released() const { return orphans_; }

 private:
  Result<NetworkId> resolve(const std::string& network) const override;
  const manager::Network* network(const NetworkId& id) const override {
    return context_.network(id);
  }
  NameLimits name_limits(const NetworkId& id) const override;
  void check_namespace(const AttachRequest& request, const std::string& ifname,
                       Done<NamespaceRef> done) override;
  Result<NetworkId> validate(AttachRequest& request) const override;
  void allocate(AllocateRequest request, Done<manager::Endpoint> done) override;
  void rename(const manager::Endpoint& endpoint, const std::string& name,
              const Done<void>& done) override {
    leases_.rename(endpoint.id, name, done);
  }
  void when_releasable(const Done<void>& done) override { leases_.when_reachable(done); }
  void release(const manager::Endpoint& endpoint, bool awaited,
               std::function<void()> done) override;
  void join(const Attachment& record, const Done<void>& done) override;
  void update(const NamespaceRef& space) override;
  void plumb(const Attachment& record, Done<PlumbedInterface> done) override;
  void settle(const NamespaceRef& space, const std::function<void()>& done) override;
  void announce(const Attachment& record, std::function<void()> done) override;
  void unplumb(const Attachment& record, std::function<void()> done) override;

  // Waits until the namespace's default route and its service VIPs are up to date.
  void when_routed(const NamespaceRef& space, std::function<void(Status)> done);
  // Publishes the endpoint in the local DNS records and through gossip.
  void advertise(const Attachment& attachment);
  void sync_sandboxes();
  void release_orphans(const Assignments& update);
  void reconcile_endpoints(const AssignmentChange& change);
  void remove_unassigned(const EndpointId& id);
  // The stored record of an endpoint does not say whether it belongs to a task.
  void mark_task_endpoints();

  WorkerContext& context_;
  Ports& ports_;
  const Parts parts_;
  OverlayLeases leases_;
  bool networks_known_ = false;  // The catalogue had the network of every synced endpoint.
  uint64_t orphans_ = 0;
};

}  // namespace shoal::worker
