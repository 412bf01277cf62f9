// Daemon is one run of shoald on a simulated host. The production membership core
// (node/membership) decides whether its worker and its manager run, and serves its commands.
//
// Call its methods in a job of its process. No callback is called after the process has exited.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/cluster/manager_daemon.h"
#include "tests/sim/cluster/worker_daemon.h"

namespace shoal::cluster_sim {

class Daemon {
 public:
  using Done = manager::StatusDone;

  Daemon(Machine& machine, Network& network, Process& process, DataPlane& data_plane,
         ManagerDaemon::OnApplied on_applied);
  ~Daemon();
  Daemon(const Daemon&) = delete;
  Daemon& operator=(const Daemon&) = delete;

  // After an error, the process must exit.
  void start(const Done& done);

  // These are the commands of the same names. The role stands for a join token.
  void init(manager::Cluster cluster, const Done& done);
  void join(const std::vector<HostPort>& remotes, manager::Role role, const Done& done);
  void leave(bool force, const Done& done);
  void force_new_cluster(const Done& done);
  void restore(node::membership::Snapshot backup, const Done& done);
  void unlock(std::string key, const Done& done);

  // Anybody may call these at any time. The last two return null unless that part runs.
  bool locked() const;
  WorkerDaemon* worker();
  ManagerDaemon* manager();

 private:
  class Steps;

  std::unique_ptr<Steps> steps_;
};

}  // namespace shoal::cluster_sim
