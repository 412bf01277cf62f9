// LeaseKeeper holds the leases of this host's standalone containers, for all drivers. When the
// endpoint of a held lease is removed, the driver keeps its name, its addresses and its MAC. The
// lease is then *parked*, and the container's next attach resumes it under the same ID.
//
// The keeper stores nothing. The container runtime has the leases in its records, and restores them
// at each start. docs/internals/leases.md describes the design.
//
// The strand owns it, and every callback runs on the strand.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "worker/sandbox/attach_request.h"
#include "worker/sandbox/endpoint_table.h"

namespace shoal::worker {

class Sandboxes;

class LeaseKeeper final : public ContainerLeases {
 public:
  struct Entry {
    StoredLease lease;
    Instant allocated_at{INT64_MIN};
    std::optional<LeaseReport::State> loss{};
    bool presumed = false;  // It only looks like a container's, until restore() tells.
  };

  static Scope scope_of(const manager::Endpoint& endpoint) {
    return endpoint.node_id.empty() ? Scope::kLocal : Scope::kOverlay;
  }

  explicit LeaseKeeper(Sandboxes& sandboxes) : sandboxes_(sandboxes) {}

  // The container runtime calls the next six methods.
  // It precedes the drivers' starts. No lease that may be a container's is released until
  // restore() is called, because containerd may start long after the daemon.
  void await_containers() { awaiting_ = true; }
  void restore(const std::vector<StoredLease>& held) override;
  void watch(std::function<void(const EndpointId&)> changed) override {
    changed_ = std::move(changed);
  }
  void park(const EndpointId& id, const std::function<void(Status)>& done) override;
  void release(const EndpointId& id, const std::function<void(Status)>& done) override;
  // With `hold`, an attached endpoint's lease becomes held.
  LeaseReport report(const manager::Endpoint& endpoint, bool hold);

  // Holds a lease that no container stores. It must precede the start of the lease's driver.
  void adopt(const StoredLease& lease) { entries_.try_emplace(lease.endpoint.id, Entry{lease}); }

  // The attach state machine and the drivers call the remaining methods.
  void attach(Scope scope, AttachRequest request, std::function<void(Result<Attached>)> done);
  // Renames a parked lease.
  void rename(const EndpointId& id, const std::string& name,
              const std::function<void(Status)>& done);
  void on_restored(const Attachment& record);
  bool holds(const EndpointId& id) const;
  // Returns whether restore() may still name this endpoint.
  bool may_hold(const manager::Endpoint& endpoint) const;
  const std::map<EndpointId, Entry>& entries() const { return entries_; }
  // The lease no longer exists. The caller removes its endpoint.
  void lose(const EndpointId& id, LeaseReport::State loss);
  // A leader of this generation lists the lease. Returns true if its endpoint must be announced.
  bool confirm(const EndpointId& id, uint64_t generation);
  // The managers have listed all held leases of overlays until now.
  void confirm_until_now();
  // See SandboxEndpoint::suspended. Returns whether that changed.
  bool set_suspended(const EndpointId& id, bool suspended);
  void notify(const EndpointId& id) const;

 private:
  void hold(const Attachment& record, Instant allocated_at);
  void allocate(Scope scope, AttachRequest request, const LeaseClaim& claim,
                std::function<void(Result<Attached>)> done);

  Sandboxes& sandboxes_;
  std::map<EndpointId, Entry> entries_;
  std::function<void(const EndpointId&)> changed_;
  bool awaiting_ = false;
};

}  // namespace shoal::worker
