#include "tests/sim/cluster/cluster.h"

#include <algorithm>
#include <utility>

#include "vxlan/crypt/noise.h"

namespace shoal::cluster_sim {
namespace {

// This is RestartSec of the systemd unit.
constexpr Duration kDaemonRestartDelay = 2s;

manager::Node describe_host(HostIndex host, bool is_manager, Rng& rng) {
  manager::Node node;
  node.id = random_id<NodeId>(rng);
  node.spec.role = is_manager ? manager::Role::kManager : manager::Role::kWorker;
  node.certified_role = node.spec.role;
  node.description.hostname = host_name(host);
  node.description.os = "linux";
  node.description.architecture = "x86_64";
  node.description.state_version = manager::state_version();
  node.description.features = {"netns", "bridge",   "veth",
                               "vxlan", "nftables", manager::kTunnelFeature};
  node.description.tunnel_key =
      as_text(vxlan::KeyPair::from_secret(tunnel_secret_of(node.id)).public_key);
  node.addresses.gossip = HostPort{address_of(host), kGossipPort};
  node.addresses.data_path = address_of(host);
  if (is_manager) node.addresses.control = HostPort{address_of(host), kClusterPort};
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
  const auto cluster = random_id<ClusterId>(world.rng());
  for (HostIndex host = 0; host < shape.hosts; ++host) {
    Machine& machine = hosts_.emplace_back(network_, host).machine;
    machine.cluster = cluster;
    machine.checks_paths = shape.path_checks;
    machine.node = describe_host(host, host < shape.managers, world.rng());
    machine.containerd.warm_up = shape.warm_up;
    for (HostIndex other = 0; other < shape.managers; ++other) {
      // A manager tries itself first.
      const auto place = other == host ? machine.managers.begin() : machine.managers.end();
      machine.managers.insert(place, {address_of(other), kClusterPort});
    }
    network_.certify(host, {true, machine.node.id, cluster, machine.node.spec.role});
  }
  hosts_.front().joined = true;
}

Cluster::~Cluster() {
  for (HostIndex host = 0; host < size(); ++host) end_daemon(host, true);
}

void Cluster::start_daemon(HostIndex host) {
  Host& own = hosts_.at(host);
  power_on(host);
  own.enabled = true;
  if (own.daemon && own.daemon->locked()) own.process->post([this, host] { unlock(host); });
  launch(host);
}

void Cluster::launch(HostIndex host) {
  Host& own = hosts_.at(host);
  if (own.process || !own.enabled || !own.joined) return;
  world_.trace(host_name(host), "the daemon starts");
  own.process = std::make_shared<Process>(world_, host, own.machine.cpu);
  network_.host(host).process = own.process;
  own.process->post([this, host] { run_daemon(host); });
  work_in_background(own.process, own.machine.kernel);
}

void Cluster::run_daemon(HostIndex host) {
  Host& own = hosts_.at(host);
  own.manager = std::make_unique<ManagerSteps>(
      own.machine, network_, *own.process, [this] { return leader(); },
      std::bind_front(&Cluster::applied, this));
  own.daemon = std::make_unique<Daemon>(own.machine, network_, *own.process, own.data_plane,
                                        own.manager->control());
  const Status started = own.daemon->start();
  if (started) return;
  world_.trace(host_name(host), "the daemon exits: " + started.error().message);
  // A process cannot be ended inside one of its jobs.
  world_.after(0s, [this, host, process = own.process] {
    if (process->alive()) end_daemon(host, false);
  });
  world_.after(kDaemonRestartDelay, [this, host] { launch(host); });
}

void Cluster::unlock(HostIndex host) {
  Host& own = hosts_.at(host);
  if (!own.daemon->locked() || own.machine.autolock) return;
  const Status unlocked = own.daemon->unlock();
  if (!unlocked) world_.trace(host_name(host), "cannot unlock: " + unlocked.error().message);
}

// A host becomes a node when its join is committed, even if the operator never gets the answer.
void Cluster::applied(raft::Index index, const std::vector<manager::Change>& changes) {
  for (const manager::Change& change : changes) {
    const auto* const node = std::get_if<manager::Node>(&change.object);
    const auto host = node != nullptr ? network_.host_of(node->id) : std::nullopt;
    if (!host || std::exchange(hosts_.at(*host).joined, true)) continue;
    world_.after(0s, [this, joined = *host] { launch(joined); });
  }
  if (on_applied_) on_applied_(index, changes);
}

void Cluster::kill_daemon(HostIndex host) {
  hosts_.at(host).enabled = false;
  end_daemon(host, false);
}

void Cluster::end_daemon(HostIndex host, bool power_failure) {
  Host& own = hosts_.at(host);
  if (!own.process) return;
  own.process->exit(power_failure);
  // The manager and the worker refer to each other until both have stopped.
  if (own.manager) own.manager->control().close();
  own.daemon.reset();
  own.manager.reset();
  own.process.reset();
}

void Cluster::power_off(HostIndex host) {
  hosts_.at(host).enabled = false;
  end_daemon(host, true);
  kill_data_plane(host);
  network_.host(host).powered = false;
  machine(host).lose_power();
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
  return own.manager && own.machine.manager_files.raft_id != 0 ? own.manager->current() : nullptr;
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
    if (candidate == nullptr || !candidate->is_leader()) continue;
    if (found == nullptr || candidate->raft_status().term > found->raft_status().term) {
      found = candidate;
    }
  }
  return found;
}

bool Cluster::all_ready() {
  const ManagerDaemon* const lead = leader();
  return lead != nullptr && std::ranges::all_of(hosts_, [lead](const Host& host) {
           if (!host.joined || lead->store().was_removed(host.machine.node.id)) return true;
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
