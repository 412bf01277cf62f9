// Cluster is a group of simulated hosts and their daemons. It offers the faults of hosts, and the
// truth about what runs where. The network's faults are in Network.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/cluster/daemon.h"
#include "tests/sim/cluster/data_plane.h"

namespace shoal::cluster_sim {

struct ClusterShape {
  size_t hosts = 0;
  size_t managers = 1;  // These are the first hosts.
  Duration warm_up{};   // See Containerd::warm_up.
  bool path_checks = false;
  size_t join_batch = 1;           // This many workers join concurrently.
  size_t spare_hosts = 0;          // The last of `hosts` wait for Operator::join().
  uint64_t snapshot_interval = 0;  // in Raft entries; 0: the default
  bool encrypted = false;          // It applies to the network "net".
  bool encrypted_ingress = false;  // This is also the cluster's default.
  ClusterPorts ports{};
  bool autolock = false;
  uint32_t init_fails_at = 0;  // The power fails before this part of a first init; 0: never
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
  const DataPlane& data_plane(HostIndex host) const { return hosts_.at(host).data_plane; }
  // Every manager reports each entry that it applies.
  void watch_store(ManagerDaemon::OnApplied on_applied) { on_applied_ = std::move(on_applied); }
  // What a manager on this host stores counts neither as the latest generation nor for the watcher.
  void disregard(HostIndex host) { disregarded_.insert(host); }

  // Powers the host on if it is off. A locked manager gets its key within seconds, once
  // Machine::autolock is cleared. A daemon that cannot start is started again, as by systemd.
  void start_daemon(HostIndex host);
  void power_on(HostIndex host) { network_.host(host).powered = true; }
  // The host's containers, kernel tables and data plane process stay.
  void kill_daemon(HostIndex host);
  void kill_data_plane(HostIndex host) { hosts_.at(host).data_plane.kill(); }
  void power_off(HostIndex host);
  // The host must be off. It boots without containers or a state directory.
  void replace_disk(HostIndex host);
  // Runs `shoal-state reset-manager`, and kills the daemon for that.
  void reset_manager(HostIndex host);
  // Ends every fault, and starts every daemon.
  void repair();

  // It stays true after the node's removal, which does not stop the daemon.
  bool has_joined(HostIndex host) const { return hosts_.at(host).machine.identity.has_value(); }
  // Returns that of the latest cluster that was forced or restored, and before that 0.
  uint64_t generation() const { return generation_; }
  std::string unlock_key() const;
  // These return null unless that part runs on the host. A manager must have been admitted to Raft.
  Daemon* daemon(HostIndex host) { return hosts_.at(host).daemon.get(); }
  ManagerDaemon* manager(HostIndex host);
  WorkerDaemon* worker(HostIndex host);
  const worker::Catalogue* catalogue(HostIndex host);
  // Returns the manager that leads the latest generation in the highest term, or null.
  ManagerDaemon* leader();
  // Whether the host's worker has a session with the latest generation.
  bool has_session(HostIndex host);
  // Whether there is a leader, and it takes every node that was not removed for ready.
  bool all_ready();
  // Returns the running containers of a service, with their hosts.
  std::vector<std::pair<HostIndex, Container*>> running(const std::string& service);

 private:
  struct Host {
    Host(Network& network, HostIndex index)
        : machine(network.world()), data_plane(network, machine) {
      machine.index = index;
    }

    Machine machine;
    DataPlane data_plane;
    std::shared_ptr<Process> process;
    std::unique_ptr<Daemon> daemon;
    bool enabled = true;  // The daemon should run.
  };

  void launch(HostIndex host);
  void run_daemon(HostIndex host);
  void unlock(HostIndex host);
  void applied(HostIndex host, const manager::Store& store,
               const std::vector<manager::Change>& changes);
  void end_daemon(HostIndex host, bool power_failure);

  World& world_;
  const ClusterShape shape_;
  Network network_;
  std::deque<Host> hosts_;
  uint64_t generation_ = 0;
  std::set<HostIndex> disregarded_;
  ManagerDaemon::OnApplied on_applied_;
};

}  // namespace shoal::cluster_sim
