// ManagerSteps opens, founds, joins and closes the manager of one simulated daemon, as the
// production membership core tells it to.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/cluster/daemon_context.h"
#include "tests/sim/cluster/manager_daemon.h"

namespace shoal::cluster_sim {

class ManagerSteps final : public node::membership::ManagerSteps {
 public:
  // Destroy this object after the process's exit.
  ManagerSteps(DaemonContext& context, manager::LifeSigns& life_signs,
               ManagerDaemon::OnApplied on_applied, Job on_removed);

  // Returns null unless a manager is open.
  ManagerDaemon* current();
  Status bootstrap(const manager::Cluster& cluster, const node::Identity& identity);

  bool is_open() override { return current() != nullptr; }
  Status open(const node::Identity& identity, const std::string& unlock_key) override;
  void close() override;
  node::membership::ManagerView view() override;
  Status resume() override;
  Status join(const std::vector<HostPort>& managers, node::membership::Work work) override;
  Status leave() override;
  Status require_no_quorum() override;
  Status refound(const node::Identity& identity,
                 std::optional<node::membership::Snapshot> from) override;
  Result<node::Renewed> own_certificate(const node::Identity& identity) override;
  Result<node::Identity> protect(const node::Identity& identity) override;
  std::string halt() override;
  void reload_certificate(bool /*disconnect*/) override {}
  void look_for_successor(const std::vector<HostPort>& managers) override;

 private:
  ManagerDaemon& own() { return managers_.back(); }
  manager::Node describe(const node::Identity& identity) const;
  Status start_leading(const manager::RaftMemberFile& member);
  Status save_member(const manager::RaftMemberFile& member);

  DaemonContext& context_;
  ManagerFiles& files_;
  manager::LifeSigns& life_signs_;
  const ManagerDaemon::OnApplied on_applied_;
  const Job on_removed_;
  bool halted_ = false;
  std::deque<ManagerDaemon> managers_;  // Only the last one can be open.
};

}  // namespace shoal::cluster_sim
