// Sandboxes owns the network namespaces of workloads. It runs one attach state machine for all
// drivers, and it keeps their endpoints, the endpoints' records and each namespace's resolver.
//
//   attach:  check the namespace, validate, wait for a predecessor, persist an intent, allocate,
//            join, start the resolver, plumb, persist the attachment, announce
//   detach:  persist an intent and unplumb, release, delete the record
//
// A failed attach is detached. Operations on one namespace run one after another, whichever
// drivers they use. The folder external/ adds what the containers of other runtimes need.
//
// Invariants
//   - An ID is on disk before it is allocated. Its record is deleted only after the driver has
//     reported it both unplumbed and released. A crash therefore leaks no address or interface.
//   - A record is turned back into an intent before its endpoint is released. A start therefore
//     never restores an endpoint whose address may have another owner.
//   - A start restores every attachment and undoes every intent.
//   - The endpoint of a task is never persisted as an intent, because only the managers release it.
//   - Nor is that of a container's held lease, which outlives the endpoint (lease_keeper.h).
//
// The strand owns this object, and every callback runs on the strand.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "base/ports/ports.h"
#include "base/runtime/serial.h"
#include "base/types/lifetime.h"
#include "worker/sandbox/endpoint_store.h"
#include "worker/sandbox/endpoint_table.h"
#include "worker/sandbox/lease_keeper.h"
#include "worker/sandbox/network_driver.h"
#include "worker/sandbox/resolvers.h"

namespace shoal::worker {

class ExternalEndpoints;
class Handovers;
class NameRegistrar;
class NamespaceWatch;

class Sandboxes {
 public:
  // An attach waits this long for the removal of an endpoint that has its name or its ID.
  static constexpr Duration kPredecessorTimeout = std::chrono::seconds(10);

  // Everything here outlives the Sandboxes.
  struct Ports {
    Resolvers& resolvers;
    Clock& clock;
    Rng& rng;
    std::function<void(std::function<void()>)> post;  // runs on the strand, later
    std::function<std::unique_ptr<Timer>()> make_timer;
    std::shared_ptr<NamespaceWatch> namespaces = nullptr;  // only handed-over endpoints need it
  };
  // An endpoint that is being removed, and whose record must stay until both flags are false.
  struct Removal {
    Attachment record;
    bool in_kernel = false;
    bool allocated = false;
  };
  struct Counters {
    uint64_t attaches = 0;
    uint64_t attach_failures = 0;
    uint64_t detaches = 0;
  };

  // Lets the flow records be read while their endpoint still exists.
  struct Observer {
    std::function<void(const manager::Endpoint&)> attached;
    // The removal continues when the second argument is called.
    std::function<void(const manager::Endpoint&, std::function<void()>)> before_removal;
  };

  explicit Sandboxes(Ports ports);
  // Every driver must be removed first.
  ~Sandboxes();

  // The driver and its store must live until remove_driver().
  void add_driver(Scope scope, NetworkDriver& driver, EndpointStore& store);
  // Answers the driver's running operations and drops its endpoints from memory. The kernel and
  // the disk stay as they are. An operation that may have taken effect gets kDeadlineExceeded, any
  // other kUnavailable.
  void remove_driver(Scope scope);
  // Restores an attachment from its record. sync() must follow.
  void restore(Scope scope, Attachment record);
  // Keeps a record on disk until the driver has reported its endpoint as unplumbed and, if
  // `allocated`, as released.
  void resume_removal(Scope scope, Attachment record, bool allocated);
  // Updates the namespace's resolver, and then the driver's desired state for the namespace.
  Status sync(Scope scope, const NamespaceRef& space);
  // NetworkDriver::host_addresses() may have changed for this namespace.
  void review_host_gateway(const NamespaceRef& space);
  // The same for NetworkDriver::has_outgoing_rules().
  void review_resolver(const NamespaceRef& space);

  void attach(Scope scope, AttachRequest request, std::function<void(Result<Attached>)> done);
  // `endpoint` is a name, an ID or an ID prefix. Without a `network`, it must be unique among the
  // endpoints of all drivers. `force` skips NetworkDriver::when_releasable().
  void detach(Scope scope, const std::string& network, const std::string& endpoint, bool force,
              std::function<void(Status)> done);
  // Renames an attached endpoint in its driver, on disk and in DNS. Its interface stays as it is.
  // A parked lease is renamed in its driver.
  void rename(const EndpointId& id, const std::string& name,
              const std::function<void(Status)>& done);
  // Edits an attached endpoint's record, calls sync() and persists the result. `edit` must not
  // change a field that EndpointTable indexes.
  void amend(const EndpointId& id, const std::function<void(Attachment&)>& edit,
             const std::function<void(Result<Attachment>)>& done);
  // Makes this host's links to the endpoint name `from` on that network refer to `to`.
  void redirect_links(Scope scope, const NetworkId& network, const std::string& from,
                      const std::string& to);
  // Puts an endpoint into a stack or Compose project: on disk, in DNS and in its resolver. If its
  // driver has not restored it yet, the project is applied then.
  void set_project(const EndpointId& id, const std::string& project);
  // Stores its service's policy in the record of a task's local endpoint, for the next start.
  void set_policy(const EndpointId& id, manager::PolicyText policy);
  // Removes an endpoint in any phase, after the operations that are queued for its namespace.
  // `done` may be empty, and is not called if the driver is removed first.
  void remove(const EndpointId& id, std::function<void()> done);

  // Reports from drivers.
  void on_namespace_gone(const EndpointId& id, const std::string& reason);
  void on_unplumbed(Scope scope, const EndpointId& id);
  void on_released(Scope scope, const EndpointId& id);
  // Records do not store the task and the service of an endpoint, so the driver supplies them.
  void set_task(const manager::Endpoint& assigned);
  // NetworkDriver::name_limits() may have changed, or a rename that failed may succeed now.
  void review_names();

  void set_observer(Observer observer) { observer_ = std::move(observer); }
  ExternalEndpoints& external() { return *external_; }
  LeaseKeeper& leases() { return leases_; }
  const EndpointTable& table() const { return table_; }
  std::set<EndpointId> take_changed_overlays() { return table_.take_changed_overlays(); }
  const std::map<EndpointId, Removal>& removals(Scope scope) const { return slot(scope).removals; }
  const Counters& counters(Scope scope) const { return slot(scope).counters; }
  const SandboxResolvers& resolvers() const { return resolvers_; }
  dns::NameTable& names() { return resolvers_.names(); }

 private:
  struct Slot {
    NetworkDriver* driver = nullptr;
    EndpointStore* store = nullptr;
    std::map<EndpointId, Removal> removals;
    Counters counters;
  };
  struct Operation {
    Scope scope = Scope::kLocal;
    std::function<void(const Error&)> abort;  // answers the client; empty if there is none
    std::function<void()> unlock;             // set while it holds the lock of its namespace
    bool may_have_happened = false;
    bool ended = false;
  };
  using OperationPtr = std::shared_ptr<Operation>;
  class Attach;
  friend class ExternalEndpoints;
  friend class Handovers;
  friend class LeaseKeeper;
  friend class NameRegistrar;

  Slot& slot(Scope scope) { return slots_.at(static_cast<size_t>(scope)); }
  const Slot& slot(Scope scope) const { return slots_.at(static_cast<size_t>(scope)); }
  std::vector<SandboxResolvers::Member> members(const NamespaceRef& space) const;
  Status sync_resolver(const NamespaceRef& space);
  // Runs work on the strand later, unless this object is destroyed first.
  void post(std::function<void()> work);
  // Returns null for an endpoint that is leaving, whose record must not become an attachment again.
  SandboxEndpoint* find_attached(const EndpointId& id);
  // Persists a result of find_attached(), and logs a failure.
  void save(const SandboxEndpoint& endpoint);

  OperationPtr begin(Scope scope, std::function<void(const Error&)> abort);
  // A handed-over endpoint changes its namespace, so it has a lock of its own.
  static std::string lock_key(const EndpointId& id, const NamespaceRef& space, bool handed_over);
  void lock(const OperationPtr& operation, const std::string& key, std::function<void()> next);
  void end(const OperationPtr& operation);
  // Wraps a callback so that it does nothing after its operation has ended.
  template <typename F>
  static auto step(OperationPtr operation, F callback) {
    return [operation = std::move(operation), callback = std::move(callback)](auto&&... args) {
      if (!operation->ended) callback(std::forward<decltype(args)>(args)...);
    };
  }

  void finish_detach(const OperationPtr& operation, const Attachment& record,
                     const std::function<void(Status)>& done);
  void queue_removal(const OperationPtr& operation, const Attachment& record, bool awaited,
                     std::function<void()> done);
  // The operation must hold the lock of the endpoint's namespace.
  void take_down(const OperationPtr& operation, const EndpointId& id, bool awaited,
                 std::function<void()> done);
  void advance_removal(Scope scope, const EndpointId& id, bool Removal::*finished);
  void save_intent(Scope scope, const Attachment& record, std::function<void(Status)> done);
  void wake_waiting();

  Ports ports_;
  Observer observer_;
  Lifetime lifetime_;
  std::array<Slot, kScopes> slots_;
  EndpointTable table_;
  SandboxResolvers resolvers_;
  Serial locks_;  // by lock_key()
  std::set<OperationPtr> operations_;
  // These attaches wait for a predecessor. The callback checks whether one may continue.
  std::map<OperationPtr, std::function<void()>> waiting_;
  std::map<EndpointId, std::string> pending_projects_;
  LeaseKeeper leases_{*this};
  std::unique_ptr<NameRegistrar> registrar_;
  std::unique_ptr<Handovers> handovers_;
  std::unique_ptr<ExternalEndpoints> external_;
};

// The answer to a call that arrives while shoald stops.
inline Error daemon_stopping() { return unavailable("shoald is stopping: try again when it runs"); }

}  // namespace shoal::worker
