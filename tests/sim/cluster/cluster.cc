#include "tests/sim/cluster/cluster.h"

#include <algorithm>
#include <utility>

#include "manager/security/data_key.h"

namespace shoal::cluster_sim {
namespace {

// This is RestartSec of the systemd unit.
constexpr Duration kDaemonRestartDelay = 2s;

// An operator finds a locked manager within this time.
constexpr Duration kUnlockDelay = 2s;

manager::Node describe_host(HostIndex host, Rng& rng) {
  manager::Node node;
  node.id = random_id<NodeId>(rng);  // No cluster will know this one.
  node.description.hostname = host_name(host);
  node.description.os = "linux";
  node.description.architecture = "x86_64";
  node.description.state_version = manager::state_version();
  node.description.features = {"netns", "bridge",   "veth",
                               "vxlan", "nftables", manager::kTunnelFeature};
  return node;
}

// Stands for the daemon's periodic checks of its host.
void work_in_background(const std::shared_ptr<Process>& process, const KernelTables& kernel) {
  if (kernel.ingress_address) process->work(Work::kMeshSecond, [] {});
  process->work(Work::kSecond, [process, &kernel] {
    process->world().after(1s, [process, &kernel] {
      if (process->alive()) work_in_background(process, kernel);
    });
  });
}

}  // namespace

Cluster::Cluster(World& world, const ClusterShape& shape)
    : world_(world), shape_(shape), network_(world, shape.hosts) {
  for (HostIndex host = 0; host < shape.hosts; ++host) {
    Machine& machine = hosts_.emplace_back(network_, host).machine;
    machine.checks_paths = shape.path_checks;
    machine.ports = shape.ports;
    machine.node = describe_host(host, world.rng());
    machine.containerd.warm_up = shape.warm_up;
  }
  world.every(kUnlockDelay, [this] {
    for (HostIndex host = 0; host < size(); ++host) unlock(host);
  });
}

Cluster::~Cluster() {
  for (HostIndex host = 0; host < size(); ++host) end_daemon(host, true);
}

void Cluster::start_daemon(HostIndex host) {
  Host& own = hosts_.at(host);
  power_on(host);
  own.enabled = true;
  unlock(host);
  launch(host);
}

void Cluster::launch(HostIndex host) {
  Host& own = hosts_.at(host);
  if (own.process || !own.enabled) return;
  world_.trace(host_name(host), "the daemon starts");
  own.process = std::make_shared<Process>(world_, host, own.machine.cpu);
  network_.host(host).process = own.process;
  own.process->post([this, host] { run_daemon(host); });
  work_in_background(own.process, own.machine.kernel);
}

void Cluster::run_daemon(HostIndex host) {
  Host& own = hosts_.at(host);
  own.daemon = std::make_unique<Daemon>(own.machine, network_, *own.process, own.data_plane,
                                        std::bind_front(&Cluster::applied, this, host));
  own.daemon->start([this, host, &own](const Status& started) {
    if (started) return;
    world_.trace(host_name(host), "the daemon exits: " + started.error().message);
    // A process cannot be ended inside one of its jobs.
    world_.after(0s, [this, host, process = own.process] {
      if (process->alive()) end_daemon(host, false);
    });
    world_.after(kDaemonRestartDelay, [this, host] { launch(host); });
  });
}

std::string Cluster::unlock_key() const {
  return shape_.autolock ? std::string(manager::kUnlockKeySize, 'k') : "";
}

void Cluster::unlock(HostIndex host) {
  Host& own = hosts_.at(host);
  if (!own.daemon || !own.daemon->locked() || own.machine.autolock) return;
  own.process->post([this, host, &own] {
    own.daemon->unlock(unlock_key(), [this, host](const Status& unlocked) {
      if (!unlocked) world_.trace(host_name(host), "cannot unlock: " + unlocked.error().message);
    });
  });
}

void Cluster::applied(HostIndex host, const manager::Store& store,
                      const std::vector<manager::Change>& changes) {
  if (disregarded_.contains(host)) return;
  generation_ = std::max(generation_, store.cluster()->generation);
  if (on_applied_) on_applied_(store, changes);
}

void Cluster::kill_daemon(HostIndex host) {
  hosts_.at(host).enabled = false;
  end_daemon(host, false);
}

void Cluster::end_daemon(HostIndex host, bool power_failure) {
  Host& own = hosts_.at(host);
  if (!own.process) return;
  own.process->exit(power_failure);
  own.daemon.reset();
  own.process.reset();
}

void Cluster::power_off(HostIndex host) {
  hosts_.at(host).enabled = false;
  end_daemon(host, true);
  kill_data_plane(host);
  network_.host(host).powered = false;
  machine(host).lose_power();
}

void Cluster::replace_disk(HostIndex host) {
  Machine& own = machine(host);
  own.identity.reset();
  own.markers.clear();
  own.damaged_state.reset();
  own.manager_files = {};
  own.worker_files = {};
  own.containerd.containers.clear();
  own.containerd.volumes = HostVolumes();
  own.containerd.volumes.replaced = true;
  network_.host(host).certificate = {};
}

void Cluster::reset_manager(HostIndex host) {
  if (const ManagerDaemon* const own = manager(host)) machine(host).damaged_state = own->backup();
  kill_daemon(host);
  machine(host).manager_files = {};
}

void Cluster::repair() {
  network_.heal();
  for (HostIndex host = 0; host < size(); ++host) {
    machine(host).clear_faults();
    start_daemon(host);
  }
}

ManagerDaemon* Cluster::manager(HostIndex host) {
  const Host& own = hosts_.at(host);
  return own.daemon && own.machine.manager_files.raft_id != 0 ? own.daemon->manager() : nullptr;
}

WorkerDaemon* Cluster::worker(HostIndex host) {
  const Host& own = hosts_.at(host);
  return own.daemon ? own.daemon->worker() : nullptr;
}

const worker::Catalogue* Cluster::catalogue(HostIndex host) {
  const WorkerDaemon* const running = worker(host);
  return running != nullptr ? &running->catalogue() : nullptr;
}

ManagerDaemon* Cluster::leader() {
  ManagerDaemon* found = nullptr;
  for (HostIndex host = 0; host < size(); ++host) {
    ManagerDaemon* const candidate = manager(host);
    if (candidate == nullptr || !candidate->is_leader() ||
        candidate->generation().value_or(generation_) != generation_)
      continue;
    if (found == nullptr || candidate->raft_status().term > found->raft_status().term) {
      found = candidate;
    }
  }
  return found;
}

bool Cluster::has_session(HostIndex host) {
  WorkerDaemon* const own = worker(host);
  if (own == nullptr) return false;
  const worker::SessionClient& session = own->assembly().session();
  return session.reachable() && session.fence().confirmed() == generation_;
}

bool Cluster::all_ready() {
  const ManagerDaemon* const lead = leader();
  return lead != nullptr && std::ranges::all_of(hosts_, [lead](const Host& host) {
           if (!host.machine.identity || lead->store().was_removed(host.machine.node.id))
             return true;
           const manager::Node* const node = lead->store().node(host.machine.node.id);
           return node != nullptr && lead->state_of(*node) == manager::NodeState::kReady;
         });
}

std::vector<std::pair<HostIndex, Container*>> Cluster::running(const std::string& service) {
  std::vector<std::pair<HostIndex, Container*>> all;
  for (Host& host : hosts_) {
    for (auto& [id, container] : host.machine.containerd.containers) {
      if (container.service == service && container.runs()) {
        all.emplace_back(host.machine.index, &container);
      }
    }
  }
  return all;
}

}  // namespace shoal::cluster_sim
