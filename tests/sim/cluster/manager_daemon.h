// ManagerDaemon stands for manager::ManagerImpl. It gives the production manager
// (manager/assembly.h), its RaftGuard and its Succession the fake ports of a simulated host.
//
// Jobs of its process refer to it, so it must exist until that process exits, even after close().
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "manager/assembly.h"
#include "manager/quorum.h"
#include "manager/raft_guard.h"
#include "manager/recovery/new_group.h"
#include "tests/sim/cluster/fakes/raft_transport.h"
#include "tests/sim/cluster/machine.h"

namespace shoal::cluster_sim {

class ManagerDaemon {
 public:
  // There are no changes if a snapshot has replaced the store.
  using OnApplied = std::function<void(const manager::Store&, const std::vector<manager::Change>&)>;

  ManagerDaemon(const node::Identity& identity, Machine& machine, Network& network,
                Process& process, manager::LifeSigns& life_signs, OnApplied on_applied,
                Job on_removed);
  ~ManagerDaemon() { close(); }
  ManagerDaemon(const ManagerDaemon&) = delete;
  ManagerDaemon& operator=(const ManagerDaemon&) = delete;

  // Without peers and a log, the manager founds a new group.
  Status start_raft(const manager::RaftMemberFile& member);
  // Returns the new group of a recovery, and calls `saved` once it is on the disk.
  Result<manager::RaftMemberFile> save_new_group(std::optional<manager::Restoration> from,
                                                 manager::StatusDone saved);
  void stop();
  // Stops the manager, and closes its port and its files.
  void close();
  bool is_open() const { return log_ != nullptr; }
  bool runs_raft() const { return !stopped_ && assembly_.driver() != nullptr; }

  Process& process() const { return process_; }
  const HostPort& address() const { return address_; }
  manager::Assembly& assembly() { return assembly_; }
  manager::Succession& succession() { return succession_; }
  // Whether it is a former manager, or belongs to a restored cluster that waits for a choice.
  bool is_set_aside(uint64_t latest) const {
    return generation() < latest || succession_.is_paused();
  }
  const manager::Store& store() const { return state_.store(); }
  std::optional<uint64_t> generation() const;
  bool is_leader() const { return assembly_.is_leader(); }
  raft::RaftStatus raft_status() const;
  // Returns what the other managers would answer, once no election can still be under way.
  std::optional<manager::QuorumView> quorum_without_leader() const;
  node::membership::Snapshot backup() const;
  manager::NodeState state_of(const manager::Node& node) const { return assembly_.state_of(node); }
  std::vector<HealthWarning> health_of(const manager::Node& node) const {
    return assembly_.dispatcher().core().health_of(node);
  }
  // The daemon reports these among the warnings of its node.
  std::vector<HealthWarning> warnings() const { return assembly_.raft_warnings(raft_status()); }

 private:
  manager::Assembly::Ports ports(manager::LifeSigns& life_signs);
  manager::Assembly::Hooks hooks();
  manager::Succession::Ports succession_ports();
  void applied(const std::vector<manager::Change>& changes);
  void replaced();
  void report(const std::vector<manager::Change>& changes);
  // Returns null unless that member would answer a call from this manager.
  ManagerDaemon* answering_peer(const raft::Member& member) const;
  Status admit(const manager::Caller& caller, raft::RaftId from);
  void refused_by(raft::RaftId member, uint64_t generation);

  Machine& machine_;
  Network& network_;
  Process& process_;
  const HostPort address_;
  const OnApplied on_applied_;
  const Job on_removed_;
  bool stopped_ = false;
  std::optional<Instant> no_leader_since_;
  std::optional<StateFiles> small_files_;
  StoreMachine state_;
  std::unique_ptr<DiskLogStore> log_;
  manager::RaftGuard guard_;
  FakeRaftTransport transport_;
  manager::Assembly assembly_;
  manager::Succession succession_;
};

}  // namespace shoal::cluster_sim
