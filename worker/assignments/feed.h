// AssignmentFeed applies the leader's updates to the catalogue and delivers each of them to its
// subscribers as one AssignmentChange.
//
//   - Subscribers receive a change in the order of their stages, and within a stage in the order of
//     their names. The order of the subscribe() calls has no effect.
//   - An update may carry a round. The feed reports the round when every subscriber that
//     acknowledges this kind of round has done so.
//   - A subscription lasts as long as the feed.
//
// Pure. The strand owns it.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/types/lifetime.h"
#include "worker/assignments/change.h"
#include "worker/assignments/round_tracker.h"

namespace shoal::worker {

enum class AssignmentStage : uint8_t {
  kPolicies,       // Later stages attach endpoints and write the cache. Both need the policies.
  kSites,          // NAT determines the address at which endpoints are announced.
  kSandboxes,      // Namespaces join the networks that the cache lacked, before VIPs are set.
  kCache,          // The write starts early, because the round waits for it.
  kPeers,          // Kept nodes lose the DNS records of tasks that are no longer backends.
  kServices,       // DNS records and VIPs stop using a backend before its endpoint is removed.
  kEndpoints,      // Unassigned endpoints are removed, and waiting attaches continue.
  kKernel,         // The desired kernel state includes the results of all stages above.
  kLocalPolicies,  // Gateway and bridge endpoints get their rules before any task starts.
  kFloatingIps,    // The node's candidacies follow the services.
  kBeacons,        // A node with a floating IP asks to be kept, so this follows kFloatingIps.
  kTasks,          // Tasks start and stop only after the network has received the change.
  kRoutingMesh,    // The mesh reads the outcome of this whole turn of the strand.
};

enum class RoundKind : uint8_t {
  kServices,    // The leader waits for it before it stops a task or uses a new gossip key.
  kIdentities,  // The inbound rules in the kernel match the identities of the endpoints.
};

class AssignmentFeed {
 public:
  using Report = std::function<void(RoundKind kind, uint64_t round)>;
  // It may be called immediately or later, and even after the feed was destroyed.
  using Acknowledge = std::function<void()>;
  using Handler = std::function<void(const AssignmentChange&)>;
  // The second argument is empty if the change carries no round of the subscribed kind.
  using AcknowledgingHandler = std::function<void(const AssignmentChange&, const Acknowledge&)>;

  explicit AssignmentFeed(const Report& report, const NodeId& self = {});

  // `name` must be unique in this feed.
  void subscribe(AssignmentStage stage, const std::string& name, Handler handler);
  // No round of this kind is reported until the subscriber has acknowledged it.
  void subscribe(AssignmentStage stage, const std::string& name, RoundKind kind,
                 AcknowledgingHandler handler);

  void publish(const Assignments& update, Instant opened);
  // See WithdrawnBackends::set(). The subscribers are called only if a backend changes or ends.
  void publish_withdrawals(const std::map<WithdrawalKey, std::optional<Withdrawal>>& withdrawals);
  // Applies objects that come from the cache or from a lease. No subscriber is called.
  void preload(const Assignments& objects);
  const Catalogue& catalogue() const { return catalogue_; }

  // This replaces Acknowledge for a subscriber that reconciles from the catalogue and knows only
  // the number of the round that it has reached.
  void acknowledge_through(RoundKind kind, const std::string& name, uint64_t round) {
    rounds_[static_cast<size_t>(kind)].acknowledge_through(name, round);
  }
  // Returns the subscribers that have not acknowledged the latest round yet.
  std::set<std::string> outstanding(RoundKind kind) const {
    return rounds_[static_cast<size_t>(kind)].outstanding();
  }

 private:
  struct Subscriber {
    std::optional<RoundKind> acknowledges;
    AcknowledgingHandler handler;
  };

  void add(AssignmentStage stage, const std::string& name, Subscriber subscriber);
  // Returns nothing if `round` is 0, or if no subscriber acknowledges this kind.
  std::optional<RoundTracker::Ticket> begin_round(RoundKind kind, uint64_t round);

  Catalogue catalogue_;
  std::map<std::pair<AssignmentStage, std::string>, Subscriber> subscribers_;
  std::array<RoundTracker, 2> rounds_;  // The index is a RoundKind.
  Lifetime lifetime_;
};

}  // namespace shoal::worker
