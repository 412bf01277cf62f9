// Daemon is one run of shoald on a simulated host. The production membership core
// (node/membership) decides whether its worker and its manager run, and changes its role.
//
// The role in its certificate is Machine::node.spec.role. Call its methods in a job of its process.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "manager/dispatcher/life_signs.h"
#include "tests/sim/cluster/worker_daemon.h"

namespace shoal::cluster_sim {

// The host's manager. node/membership/steps.h describes these steps.
struct ManagerControl {
  std::function<bool()> has_state;
  std::function<void()> remove_state;
  // The manager calls `on_removed` when Raft has removed it.
  std::function<void(manager::LifeSigns&, Job on_removed)> open;
  std::function<Status()> resume;
  // Begins to join Raft, unless a join is under way. It is repeated until has_state() is true.
  std::function<void(const std::vector<HostPort>& managers)> join;
  std::function<void()> close;
  // Has the leader certify the role that this node should have. It may fail while that takes time.
  std::function<Result<manager::Role>()> renew_certificate;
  std::function<uint64_t()> node_version;
  // These two are also called while the manager is closed, and then return nothing.
  std::function<std::vector<HealthWarning>()> warnings;
  std::function<std::optional<uint64_t>()> generation;
};

class Daemon {
 public:
  Daemon(Machine& machine, Network& network, Process& process, DataPlane& data_plane,
         ManagerControl manager);
  // The caller destroys an open manager first.
  ~Daemon();
  Daemon(const Daemon&) = delete;
  Daemon& operator=(const Daemon&) = delete;

  // After an error, the process must exit.
  Status start();
  bool locked() const;
  Status unlock();
  // Returns null until start() has succeeded.
  WorkerDaemon* worker();

 private:
  class Steps;

  std::unique_ptr<Steps> steps_;
};

}  // namespace shoal::cluster_sim
