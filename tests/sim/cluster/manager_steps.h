// ManagerSteps opens, joins and closes the manager of one simulated daemon, as the production
// membership core tells it to. Its two calls to the leader cross the simulated network.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>

#include "tests/sim/cluster/daemon.h"
#include "tests/sim/cluster/fakes/connection.h"
#include "tests/sim/cluster/manager_daemon.h"

namespace shoal::cluster_sim {

class ManagerSteps {
 public:
  // `leader` returns the cluster's leader, or null. Destroy this object after the process's exit.
  ManagerSteps(Machine& machine, Network& network, Process& process,
               std::function<ManagerDaemon*()> leader, ManagerDaemon::OnApplied on_applied)
      : machine_(machine),
        network_(network),
        process_(process),
        leader_(std::move(leader)),
        on_applied_(std::move(on_applied)) {}

  ManagerControl control();
  // Returns null unless a manager is open.
  ManagerDaemon* current();

 private:
  // The leader answers with the job that the caller then runs on its own strand.
  using Reply = std::function<void(const Job&)>;
  using Serve = std::function<void(manager::Assembly& leader, const Reply&)>;

  void join();
  Result<manager::Role> renew_certificate();
  // Does nothing while an earlier call is under way.
  void call_leader(const Serve& serve);
  void end_call();

  Machine& machine_;
  Network& network_;
  Process& process_;
  const std::function<ManagerDaemon*()> leader_;
  const ManagerDaemon::OnApplied on_applied_;
  std::shared_ptr<Connection> call_;
  Instant call_deadline_;
  std::optional<manager::Role> certified_;  // The next renewal returns this answer.
  std::deque<ManagerDaemon> managers_;      // Only the last one can be open.
};

}  // namespace shoal::cluster_sim
