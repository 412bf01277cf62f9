// ManagerDaemon gives the production manager (manager/assembly.h) the fake ports of a simulated
// host.
//
// Jobs of its process refer to it, so it must exist until that process exits, even after close().
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "manager/assembly.h"
#include "tests/sim/cluster/fakes/raft_transport.h"
#include "tests/sim/cluster/machine.h"

namespace shoal::cluster_sim {

class ManagerDaemon {
 public:
  using OnApplied = std::function<void(raft::Index, const std::vector<manager::Change>&)>;

  ManagerDaemon(Machine& machine, Network& network, Process& process,
                manager::LifeSigns& life_signs, OnApplied on_applied, Job on_removed);
  ~ManagerDaemon() { close(); }
  ManagerDaemon(const ManagerDaemon&) = delete;
  ManagerDaemon& operator=(const ManagerDaemon&) = delete;

  // The machine must have its Raft ID. Without peers and a log, the manager founds a new group.
  Status start_raft();
  // Stops the manager, and closes its port and its files.
  void close();
  bool is_open() const { return log_ != nullptr; }

  Process& process() const { return process_; }
  manager::Assembly& assembly() { return assembly_; }
  const manager::Store& store() const { return state_.store(); }
  bool is_leader() const { return assembly_.is_leader(); }
  raft::RaftStatus raft_status() const;
  manager::NodeState state_of(const manager::Node& node) const { return assembly_.state_of(node); }
  std::vector<HealthWarning> health_of(const manager::Node& node) const {
    return assembly_.dispatcher().core().health_of(node);
  }
  // The daemon reports these among the warnings of its node.
  std::vector<HealthWarning> warnings() const { return assembly_.raft_warnings(raft_status()); }

 private:
  manager::Assembly::Ports ports(manager::LifeSigns& life_signs);

  Machine& machine_;
  Network& network_;
  Process& process_;
  StoreMachine state_;
  std::unique_ptr<DiskLogStore> log_;
  FakeRaftTransport transport_;
  manager::Assembly assembly_;
};

}  // namespace shoal::cluster_sim
