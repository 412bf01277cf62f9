#include "tests/sim/cluster/cluster.h"

#include <algorithm>
#include <utility>

#include "tests/sim/cluster/worker_daemon.h"
#include "vxlan/crypt/noise.h"

namespace shoal::cluster_sim {
namespace {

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
    machine.index = host;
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
}

Cluster::~Cluster() {
  for (HostIndex host = 0; host < size(); ++host) end_daemon(host, true);
}

void Cluster::start_daemon(HostIndex host) {
  Host& own = hosts_.at(host);
  if (own.process) return;
  world_.trace(host_name(host), "the daemon starts");
  own.process = std::make_shared<Process>(world_, host, own.machine.cpu);
  network_.host(host).powered = true;
  network_.host(host).process = own.process;
  own.process->post([this, &own] {
    own.worker = start_worker_daemon(own.machine, network_, *own.process, own.data_plane);
    own.machine.daemon_ran_since_boot = true;
    if (!own.machine.is_manager()) return;
    own.manager = std::make_unique<ManagerDaemon>(own.machine, network_, *own.process, *own.worker,
                                                  on_applied_);
  });
  work_in_background(own.process, own.machine.kernel);
}

void Cluster::end_daemon(HostIndex host, bool power_failure) {
  Host& own = hosts_.at(host);
  if (!own.process) return;
  own.process->exit(power_failure);
  own.manager.reset();
  own.worker.reset();
  own.process.reset();
}

void Cluster::power_off(HostIndex host) {
  end_daemon(host, true);
  kill_data_plane(host);
  network_.host(host).powered = false;
  Machine& off = machine(host);
  ++off.boots;
  off.daemon_ran_since_boot = false;
  off.kernel = {};
  for (auto& [id, container] : off.containerd.containers) {
    if (container.runs()) off.containerd.exit(container, 255);
  }
}

void Cluster::repair() {
  network_.heal();
  for (HostIndex host = 0; host < size(); ++host) {
    Machine& each = machine(host);
    each.cpu.slowdown = 1;
    each.cpu.quota.reset();
    each.cpu.paused = false;
    for (Device* device : {&each.disk, &each.containerd.device}) {
      device->set_slowdown(1);
      device->set_hung(false);
    }
    start_daemon(host);
  }
}

ManagerDaemon* Cluster::leader() {
  ManagerDaemon* found = nullptr;
  for (const Host& host : hosts_) {
    ManagerDaemon* const candidate = host.manager.get();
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
