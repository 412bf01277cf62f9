// Assembly builds a manager from ports: its Raft driver, the leader's duties and the operators'
// API. The daemon and the cluster simulator both run it, so a new duty of a manager is connected
// here. RocksDB, TLS and the servers on the cluster port belong to its owner.
//
// Thread rule: any thread may construct it. The strand owns everything else, including its
// destruction, which must follow stop().
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/types/lifetime.h"
#include "manager/api/cluster_api.h"
#include "manager/copy_marker.h"
#include "manager/data_mover.h"
#include "manager/dispatcher/inviter.h"
#include "manager/dispatcher/server.h"
#include "manager/gossip_key_rotation.h"
#include "manager/network_updater.h"
#include "manager/orchestrator_loop.h"
#include "manager/proposer.h"
#include "raft/driver/driver.h"

namespace shoal::manager {

class Assembly final : public Replica, private raft::Observer {
 public:
  // They must outlive the assembly.
  struct Ports {
    Strand& strand;
    Clock& clock;
    Rng& rng;
    raft::LogStore& log;
    raft::StateMachine& machine;
    const Store& store;  // `machine` applies the commands to it.
    Proposer::LastAnswer last_answer;
    std::function<Duration()> tables_wait;  // See raft::DriverConfig.
    LeaderCalls::Connect connect;
    LifeSigns* life_signs = nullptr;  // It may be null.
    LeaderLink leader_link;
  };

  // The owner supplies what takes calls to other managers: the survey of the quorum, and the search
  // for a newer cluster (recovery/). No hook is called by the constructor or the destructor.
  struct Hooks {
    // It is called from inside the driver, and must not call the driver.
    std::function<void(raft::RaftId, bool is_self)> leader_changing = [](raft::RaftId, bool) {};
    // It follows once the assembly's own parts know of the change.
    std::function<void()> leader_changed = [] {};
    // Raft has removed this member.
    std::function<void()> removed = [] {};
    // Serves `shoal raft yield`.
    std::function<Status()> yield = [] { return Status(conflict("no newer cluster is known")); };
    // Serves `shoal raft forget`.
    std::function<Status()> forget = [] { return Status(conflict("no split is known")); };
    // See Replica for these three.
    std::function<Status()> check_writable = [] { return ok_status(); };
    std::function<std::optional<Error>()> quorum_lost = [] { return std::optional<Error>(); };
    std::function<void(shoal::control::GetRaftStatusResponse&)> describe_raft =
        [](shoal::control::GetRaftStatusResponse&) {};
  };

  Assembly(NodeId self, Ports ports, Hooks hooks);
  Assembly(const Assembly&) = delete;
  Assembly& operator=(const Assembly&) = delete;

  // Creates the driver, which the caller then starts or bootstraps. A joining manager learns its
  // Raft ID late, and refuses all work until then. `transport` must outlive the assembly.
  raft::Driver& make_driver(raft::RaftId id, std::vector<raft::Member> peers,
                            raft::Transport& transport);
  // Ends the sessions and the waiting calls, and stops Raft. It may be called twice.
  void stop();

  // The transport and the state machine report to these three.
  void receive(raft::Message message);
  void applied(const std::vector<Change>& changes);
  void store_replaced();

  // Before make_driver(), these two return null and 0.
  raft::Driver* driver() const { return driver_.get(); }
  raft::RaftId raft_id() const { return raft_id_; }
  // Returns whether this manager votes, and its own store says so.
  bool has_joined() const;
  // Returns the warnings about managers that make no progress in Raft (voter_health.h).
  std::vector<HealthWarning> raft_warnings(const raft::RaftStatus& status) const;

  LeaderCalls& calls() { return calls_; }
  RaftMembers& members() { return members_; }
  DispatcherServer& dispatcher() { return dispatcher_; }
  const DispatcherServer& dispatcher() const { return dispatcher_; }
  ClusterHandler& api() { return api_; }

  // Replica
  const Store& store() const override { return ports_.store; }
  const NodeId& self() const override { return self_; }
  bool is_leader() const override { return driver_ && driver_->is_leader(); }
  std::optional<HostPort> leader_address() const override;
  void propose(Command command, AnswerDone done) override;
  void read(StatusDone done) override;
  WallTime wall() const override { return ports_.clock.wall(); }
  Rng& rng() override { return ports_.rng; }
  NodeState state_of(const Node& node) const override { return dispatcher_.core().state_of(node); }
  bool reachable(uint64_t raft_id) const override;
  uint64_t leader_raft_id() const override { return driver_ ? driver_->leader() : 0; }
  std::optional<Instant> last_message(const NodeId& node) const override;
  void probe_session(const NodeId& node) override { dispatcher_.probe_session(node); }
  WallTime last_undated_change() const override { return last_undated_change_; }
  Status check_writable() const override { return hooks_.check_writable(); }
  std::optional<Error> quorum_lost() const override { return hooks_.quorum_lost(); }
  std::vector<Peer> peers() const override;
  void describe_raft(shoal::control::GetRaftStatusResponse& out) const override {
    hooks_.describe_raft(out);
  }

 private:
  // raft::Observer
  void on_leader_change(raft::RaftId leader, raft::Term term, bool is_self) override;
  void on_members(const std::vector<raft::Member>& members) override;

  void follow_raft_settings();
  void housekeeping();
  void report_withdrawals();

  const NodeId self_;
  const Ports ports_;
  const Hooks hooks_;
  raft::RaftId raft_id_ = 0;
  bool was_member_ = false;
  bool was_behind_ = false;
  bool stopped_ = false;
  WallTime last_undated_change_;
  size_t withdrawal_proposals_ = 0;   // These are not answered yet.
  std::map<NodeId, Instant> probed_;  // the sessions of nodes that have withdrawn a task
  // Each part is destroyed before those that it uses. The driver holds callbacks of the proposer.
  std::unique_ptr<Timer> raft_timer_;
  std::unique_ptr<Timer> housekeeping_timer_;
  std::unique_ptr<Proposer> proposer_;
  std::unique_ptr<raft::Driver> driver_;
  LeaderCalls calls_;
  RaftMembers members_;
  DispatcherServer dispatcher_;
  GossipKeyRotation gossip_keys_;
  NetworkUpdater network_updater_;
  DataMover data_mover_;
  CopyMarker copy_marker_;
  Inviter inviter_;
  OrchestratorLoop orchestrator_;
  LogCalls log_calls_;
  ClusterApi api_;
  Lifetime lifetime_;
};

}  // namespace shoal::manager
