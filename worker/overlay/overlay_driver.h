// OverlayDriver is the overlay driver of the attach state machine (worker/sandbox/sandboxes.h).
//
//   - The absence of managers or other nodes never affects an attached endpoint.
//   - An endpoint is suspended while gossip shows a later lease with one of its addresses. Only the
//     leader ends a lease (lease_reconciler.h).
//
// The strand owns it, and every callback runs on the strand.
#pragma once

#include <functional>
#include <string>

#include "worker/assignments/cache.h"
#include "worker/overlay/desired_state.h"
#include "worker/overlay/lease_reconciler.h"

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

  void on_session(bool active) { active ? leases_.on_session() : reconciler_.on_session_lost(); }
  void set_trust(LeaseTrust trust) { reconciler_.set_trust(trust); }
  // Announces every plumbed endpoint again.
  void advertise_all();
  bool reaches_managers() const { return context_.ports.managers.reachable(); }
  size_t pending_releases() const { return leases_.pending_releases(); }
  uint64_t orphans_released() const { return reconciler_.orphans_released(); }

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
  bool can_allocate(const manager::Endpoint& endpoint) const override;
  bool is_removed() const override { return leases_.trust() == LeaseTrust::kRemoved; }
  std::optional<uint64_t> generation() const override { return ports_.generation(); }
  void on_leases_restored() override;
  void join(const Attachment& record, const Done<void>& done) override;
  void update(const NamespaceRef& space) override;
  void plumb(const Attachment& record, Done<PlumbedInterface> done) override;
  void settle(const NamespaceRef& space, const std::function<void()>& done) override;
  void announce(const Attachment& record, std::function<void()> done) override;
  void unplumb(const Attachment& record, std::function<void()> done) override;

  // Waits until the namespace's default route and its service VIPs are up to date.
  void when_routed(const NamespaceRef& space, std::function<void(Status)> done);
  // Publishes the endpoint in the local DNS records and through gossip, or suspends it.
  void advertise(const Attachment& attachment);
  void sync_sandboxes();
  void reconcile_endpoints(const AssignmentChange& change);
  // The stored record of an endpoint does not say whether it belongs to a task.
  void mark_task_endpoints();

  WorkerContext& context_;
  Ports& ports_;
  const Parts parts_;
  OverlayLeases leases_;
  LeaseReconciler reconciler_;
  bool networks_known_ = false;  // The catalogue had the network of every synced endpoint.
};

}  // namespace shoal::worker
