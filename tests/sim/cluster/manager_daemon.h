// ManagerDaemon wires the production parts of a manager to a simulated host, as ManagerImpl does to
// a real one. It decides nothing.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "manager/api/raft_members.h"
#include "manager/dispatcher/server.h"
#include "manager/orchestrator_loop.h"
#include "manager/proposer.h"
#include "tests/sim/cluster/fakes/raft_transport.h"
#include "tests/sim/cluster/machine.h"

namespace shoal::cluster_sim {

class ManagerDaemon final : public manager::Replica, private raft::Observer {
 public:
  using OnApplied = std::function<void(raft::Index, const std::vector<manager::Change>&)>;

  // The machine must have its Raft ID. Without peers and a log, it founds a new group.
  ManagerDaemon(Machine& machine, Network& network, Process& process,
                manager::LifeSigns& life_signs, OnApplied on_applied);
  ~ManagerDaemon() override;
  ManagerDaemon(const ManagerDaemon&) = delete;
  ManagerDaemon& operator=(const ManagerDaemon&) = delete;

  Process& process() const { return process_; }
  manager::RaftMembers& members() { return members_; }
  raft::RaftStatus raft_status() const { return driver_.status(); }

  const manager::Store& store() const override { return state_.store(); }
  const NodeId& self() const override { return machine_.node.id; }
  bool is_leader() const override { return driver_.is_leader(); }
  std::optional<HostPort> leader_address() const override;
  void propose(manager::Command command, manager::AnswerDone done) override;
  void read(manager::StatusDone done) override { driver_.read_index(std::move(done)); }
  WallTime wall() const override { return process_.world().wall(); }
  Rng& rng() override { return process_.world().rng(); }
  manager::NodeState state_of(const manager::Node& node) const override {
    return dispatcher_.core().state_of(node);
  }
  bool reachable(uint64_t raft_id) const override;
  uint64_t leader_raft_id() const override { return driver_.leader(); }

  // Only the operators' API needs these three, and it is not simulated.
  std::optional<Error> quorum_lost() const override { return std::nullopt; }
  std::vector<Peer> peers() const override { return {}; }
  void describe_raft(control::GetRaftStatusResponse& /*out*/) const override {}

 private:
  void on_leader_change(raft::RaftId leader, raft::Term term, bool is_self) override;
  void on_members(const std::vector<raft::Member>& /*members*/) override {}

  Machine& machine_;
  Network& network_;
  Process& process_;
  StoreMachine state_;
  DiskLogStore log_;
  FakeRaftTransport transport_;
  std::unique_ptr<Timer> raft_timer_;
  raft::Driver driver_;
  manager::Proposer proposer_;
  manager::RaftMembers members_;
  manager::DispatcherServer dispatcher_;
  manager::OrchestratorLoop orchestrator_;
};

}  // namespace shoal::cluster_sim
