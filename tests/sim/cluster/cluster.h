// Cluster is a group of simulated hosts and their daemons. It offers the faults of hosts, and the
// truth about what runs where. The network's faults are in Network.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/cluster/data_plane.h"
#include "tests/sim/cluster/manager_daemon.h"

namespace shoal::cluster_sim {

struct ClusterShape {
  size_t hosts = 0;
  size_t managers = 1;  // These are the first hosts.
  Duration warm_up{};   // See Containerd::warm_up.
  bool path_checks = false;
  size_t join_batch = 1;  // This many workers join concurrently.
};

class Cluster {
 public:
  // No daemon runs yet; Operator::form_cluster() starts them.
  Cluster(World& world, const ClusterShape& shape);
  ~Cluster();
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  World& world() const { return world_; }
  Network& network() { return network_; }
  HostIndex size() const { return static_cast<HostIndex>(hosts_.size()); }
  const ClusterShape& shape() const { return shape_; }
  Machine& machine(HostIndex host) { return hosts_.at(host).machine; }
  // Every manager reports each entry that it applies.
  void watch_store(ManagerDaemon::OnApplied on_applied) { on_applied_ = std::move(on_applied); }

  // Powers the host on if it is off. Does nothing if its daemon runs.
  void start_daemon(HostIndex host);
  // The host's containers, kernel tables and data plane process stay.
  void kill_daemon(HostIndex host) { end_daemon(host, false); }
  void kill_data_plane(HostIndex host) { hosts_.at(host).data_plane.kill(); }
  void power_off(HostIndex host);
  // Ends every fault, and starts every daemon.
  void repair();

  // Returns null if that host runs no manager.
  ManagerDaemon* manager(HostIndex host) { return hosts_.at(host).manager.get(); }
  // Returns the manager that leads in the highest term, or null.
  ManagerDaemon* leader();
  // Whether there is a leader, and it takes every node for ready.
  bool all_ready();
  // Returns the running containers of a service, with their hosts.
  std::vector<std::pair<HostIndex, Container*>> running(const std::string& service);

 private:
  struct Host {
    Host(Network& network, HostIndex index)
        : machine(network.world()), data_plane(network, index) {}

    Machine machine;
    DataPlane data_plane;
    std::shared_ptr<Process> process;
    std::unique_ptr<manager::LifeSigns> worker;
    std::unique_ptr<ManagerDaemon> manager;
  };

  void end_daemon(HostIndex host, bool power_failure);

  World& world_;
  const ClusterShape shape_;
  Network network_;
  std::deque<Host> hosts_;
  ManagerDaemon::OnApplied on_applied_;
};

template <typename Id>
Id random_id(Rng& rng) {
  std::array<uint8_t, 16> bytes{};
  rng.fill(bytes);
  return Id::from_random(bytes);
}

}  // namespace shoal::cluster_sim
