// OverlayLeases allocates overlay endpoints from the managers and releases them.
//
//   - The endpoint of a task is taken from the assignments. It is never requested or released.
//   - A release is retried until a manager confirms it. The endpoint's record stays until then.
//   - If the managers refuse a name or an address that this host may be about to release, the
//     request waits for that release and is repeated. This is normal after a power failure.
//   - A parked lease is resumed without a call, unless this host's identity is in doubt.
//   - If the managers refuse a container's previous addresses, the request is repeated with fewer.
//
// The strand owns this object, and every callback runs on the strand.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/types/backoff.h"
#include "base/types/lifetime.h"
#include "worker/overlay/lease_trust.h"
#include "worker/overlay/ports.h"

namespace shoal::worker {

class OverlayLeases {
 public:
  // A failed release is retried after this time.
  static constexpr Duration kReleaseRetry = std::chrono::seconds(2);
  static constexpr Backoff kReleaseBackoff{kReleaseRetry, std::chrono::seconds(8)};
  // The longest wait for the managers. It covers an election and a session with the new leader.
  static constexpr Duration kManagerTimeout = std::chrono::seconds(10);
  // Another runtime waits only this long for a release, in case the leader has just failed.
  static constexpr Duration kExternalReleaseWait = std::chrono::seconds(2);
  // Concurrent background releases: enough to hide latency, and too few to crowd the leader.
  static constexpr size_t kMaxReleasing = 16;

  // Both arguments outlive this object.
  OverlayLeases(Ports& ports, const Catalogue& catalogue);
  // No callback runs after this call.
  void stop();

  void acquire(AllocateRequest request, std::function<void(Result<Lease>)> done);
  // As NetworkDriver::rename().
  void rename(const EndpointId& id, const std::string& name, std::function<void(Status)> done);
  // Fails with kUnavailable if no manager is reachable within kManagerTimeout.
  void when_reachable(std::function<void(Status)> done);
  // As NetworkDriver::release().
  void release(const manager::Endpoint& endpoint, bool awaited, std::function<void()> done);
  // Queues a release until a manager is reachable. Returns false if it is queued already.
  bool queue_release(const manager::Endpoint& endpoint);
  // The managers have revoked this lease, so release() need not call them.
  void note_revoked(const EndpointId& id) { revoked_.insert(id); }

  bool is_releasing(const EndpointId& id) const { return pending_.contains(id); }
  LeaseTrust trust() const { return trust_; }
  void set_trust(LeaseTrust trust);

  void on_session();
  // `complete` means that the managers have now listed every lease of this host.
  void on_assignments(bool complete);
  size_t pending_releases() const { return pending_.size(); }

 private:
  struct Request {
    AllocateRequest asked;
    std::function<void(Result<Lease>)> done;
    std::optional<Error> name_in_use;   // set while the request waits for a release
    bool name_released = false;         // a release of that name finished during the call
    std::vector<LeaseTerms> fallbacks;  // for `asked.terms`; the last one is tried first
    bool timed_out = false;
    std::unique_ptr<Timer> timer;
  };
  struct SessionWaiter {
    std::function<void(Status)> done;
    std::unique_ptr<Timer> timer;
  };
  using RequestPtr = std::shared_ptr<Request>;

  void take_assigned(const RequestPtr& request);
  void resume(const RequestPtr& request);
  void on_refused(const RequestPtr& request, Error error);
  void ask(const RequestPtr& request);
  void on_answer(const RequestPtr& request, Result<Lease> lease);
  void start_timer(const RequestPtr& request);
  void finish(const RequestPtr& request, Result<Lease> lease);
  void retry_waiting();
  bool may_be_released_soon(const manager::EndpointSpec& spec) const;
  std::function<void()> limit_wait(std::function<void()> done);
  void send_release(const EndpointId& id, std::function<void()> done);
  void send_pending();

  Ports& ports_;
  const Catalogue& catalogue_;
  Lifetime lifetime_;
  std::set<RequestPtr> requests_;
  std::map<uint64_t, SessionWaiter> session_waiters_;  // in the order of the calls
  uint64_t last_waiter_ = 0;
  std::map<EndpointId, std::string> pending_;  // names of the leases to release; empty if unknown
  std::set<EndpointId> releasing_;
  std::set<EndpointId> revoked_;
  bool assigned_ = false;  // a complete assignment has arrived
  LeaseTrust trust_ = LeaseTrust::kTrusted;
  std::unique_ptr<Timer> retry_timer_;
  Duration release_delay_{};  // before the last retry that no attach was waiting for
};

}  // namespace shoal::worker
