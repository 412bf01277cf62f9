// Succession is a manager's part in the meeting of two generations of one cluster
// (docs/protocol/raft.md, "Forcing a new cluster").
//
// As a former manager, it learns of its successor, tells its peers, stops changes, and carries out
// the verdict (verdict.h). The file "successor" keeps that knowledge across restarts. As the
// manager that forced or restored a cluster, it answers former managers from the file "baselines".
// A split that lasts is kept in split_tracker.h. A lost or damaged file never makes a quorum yield.
//
// Thread rule: strand.
#pragma once

#include <grpcpp/support/status.h>

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/runtime/health.h"
#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "manager/api/replica.h"
#include "manager/quorum.h"
#include "manager/recovery/baseline.h"
#include "manager/recovery/split_tracker.h"
#include "manager/recovery/verdict.h"
#include "proto/ca.pb.h"

namespace shoal::manager {

class Succession {
 public:
  using Compared = std::function<void(const grpc::Status&, const ca::CompareGenerationsResponse&)>;
  static constexpr std::chrono::seconds kCompareTimeout{2};

  struct Ports {
    // Returns nothing while this manager has a leader, or has not yet asked the others.
    std::function<std::optional<QuorumView>()> quorum_without_leader;
    std::function<uint64_t()> last_index;     // of this manager's raft log
    std::function<uint64_t()> applied_index;  // of the same log
    std::function<void()> yield;              // called at most once
    // Calls answer() of the manager at an address, and then the last argument on the strand.
    std::function<void(const std::string&, const ca::CompareGenerationsRequest&, const Compared&)>
        compare;
  };

  Succession(Strand& strand, Clock& clock, Replica& replica, std::string state_dir,
             HostPort address, Ports ports);

  // Call these when raft starts and stops.
  void start();
  void stop();

  // Persists what the next generation starts from. If this manager has a rival(), the new
  // generation is the operator's choice, and everyone yields to it.
  Status record(const Store& store, const Baseline& baseline);

  // Asks the manager at `address` whether it belongs to a later generation. `refused` says that it
  // has named such a generation in a raft refusal.
  void ask(const HostPort& address, bool refused = false);
  Status answer(const Caller& caller, const ca::CompareGenerationsRequest& request,
                ca::CompareGenerationsResponse& response);
  // Carries out the operator's decision for the successor.
  Status yield();
  // Ends a split whose other side no longer exists.
  Status forget();
  // This manager leaves the cluster. If it is the last one of a side, it tells the other side.
  void take_leave(const std::function<void()>& done);

  // Returns null unless this manager has met a later generation that supersedes it.
  const ca::Successor* successor() const;
  // Returns the successor, or else the restored cluster beside which these managers go on.
  std::optional<ca::Successor> rival() const;
  bool is_paused() const { return split_.is(ca::Split::PAUSED); }
  // Returns whether the raft peer at `address` has answered as a manager of a later generation.
  bool has_moved_on(const std::string& address) const { return moved_on_.contains(address); }
  // Refuses while this side of a split accepts no changes.
  Status check_writable() const;

 private:
  std::optional<uint64_t> generation() const;
  ca::CompareGenerationsRequest new_request() const;
  void tell(const std::string& address, const ca::Split& split, const std::function<void()>& done);
  void send(const std::string& address, const ca::Successor* news,
            std::function<void(const grpc::Status&)> done);
  void learn(ca::Successor news);
  void tick();
  void deliberate();
  std::optional<UseSinceRestore> use_since_restore() const;
  void go_on();
  void conclude(bool speaks_for_quorum);
  void announce_and_yield(const std::vector<Replica::Peer>& peers);
  void tell_rival();
  void drop_rival();
  bool may_announce(const Caller& caller) const;
  void wake_in(Duration delay);
  Status save_baselines() const;

  Clock& clock_;
  Replica& replica_;
  const std::string state_dir_;
  const HostPort address_;
  const Ports ports_;
  std::unique_ptr<Timer> timer_;
  ca::Baselines baselines_;
  ca::Successor successor_;
  SplitTracker split_;
  std::set<std::string> asking_;  // addresses with a call in progress
  std::set<std::string> moved_on_;
  std::optional<Instant> no_quorum_since_;
  std::optional<Instant> no_leader_since_;  // No manager in reach has had one since then.
  std::optional<Instant> leading_since_;    // counted from the meeting at the earliest
  WallTime started_at_;
  health::Source health_;
  health::Source rival_health_;
  bool running_ = false;
  bool reading_ = false;
  bool yielding_ = false;
  Lifetime lifetime_;
};

}  // namespace shoal::manager
