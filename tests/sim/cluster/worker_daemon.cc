#include "tests/sim/cluster/worker_daemon.h"

#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "node/worker_views.h"
#include "tests/sim/cluster/fakes/balancers.h"
#include "tests/sim/cluster/fakes/gossip_transport.h"
#include "tests/sim/cluster/fakes/kernel.h"
#include "tests/sim/cluster/fakes/manager_channel.h"
#include "tests/sim/cluster/fakes/probe_transport.h"
#include "tests/sim/cluster/fakes/runtime.h"
#include "worker/assembly/kernel_callbacks.h"
#include "worker/assembly/path_monitor.h"

namespace shoal::cluster_sim {
namespace {

worker::NodeLocation simulated_location(const node::Identity& identity) {
  constexpr uint32_t kLinkMtu = 1500;
  return node::location_of(identity, {identity.advertise.ip, kLinkMtu, identity.data_path});
}

worker::AssemblyConfig load_worker_config(const node::Identity& identity, const Machine& machine) {
  using Origin = worker::StateOrigin::Kind;
  const bool rebooted = machine.boots > 0 && !machine.daemon_ran_since_boot;
  return {.self = identity.node,
          .cluster = identity.cluster,
          .location = simulated_location(identity),
          .description = machine.node.description,
          .tunnel_secret = tunnel_secret_of(identity.node),
          .managers = identity.managers,
          .origin = {rebooted ? Origin::kEarlierBoot : Origin::kThisBoot,
                     host_name(machine.index) + "-" + std::to_string(machine.boots)},
          .generation = machine.worker_files.generation,
          .records = machine.worker_files.records,
          .cache = machine.worker_files.load_cache()};
}

// The worker of a killed process is still stopped in an orderly way, and must send nothing then.
class PresenceUntilExit final : public worker::dataplane::PresenceLink {
 public:
  PresenceUntilExit(std::unique_ptr<PresenceLink> link, const Process& process)
      : link_(std::move(link)), process_(process) {}

  worker::dataplane::Sync sync() override { return link_->sync(); }
  void post(const worker::dataplane::PresenceRequest& request) override {
    if (process_.alive()) link_->post(request);
  }

 private:
  const std::unique_ptr<PresenceLink> link_;
  const Process& process_;
};

}  // namespace

HostParts::HostParts(Machine& machine, Network& network, Process& process)
    : process(process),
      resolvers(machine.kernel, machine.data_plane, process),
      sandboxes({resolvers, process.world(), process.world().rng(),
                 [&process](Job job) { process.post(std::move(job)); },
                 [&process] { return process.make_timer(); }}),
      containers(machine.containerd, machine.disk, process, sandboxes,
                 [this](std::set<Ip> fixed) {
                   fixed_addresses = std::move(fixed);
                   report_fixed_addresses();
                 }),
      moves(machine.containerd, machine.disk, network, process) {}

void HostParts::finish_restoring() {
  resolvers.finish_restoring();
  inherited_names.emplace(
      process.strand(), process.world(),
      [this] { return assembly != nullptr ? &assembly->worker() : nullptr; },
      [this](const auto& awaited) { resolvers.drop_inherited_names(awaited); });
}

void HostParts::report_fixed_addresses() const {
  if (assembly == nullptr) return;
  assembly->session().set_local_ranges({.fixed = {fixed_addresses.begin(), fixed_addresses.end()}});
}

class WorkerDaemon::Host {
 public:
  Host(Machine& machine, Process& process, worker::Assembly& assembly)
      : machine_(machine),
        process_(process),
        callbacks_(callbacks_for(assembly)),
        kernel_(machine.kernel, machine.data_plane, process, callbacks_.overlays),
        balance_(machine.kernel, process, callbacks_.vips.on_problems),
        mesh_(machine.kernel, process, callbacks_.mesh.on_problems),
        disk_(machine.worker_files, machine.disk, process) {}

  void stop() {
    kernel_.stop();
    balance_.stop();
    mesh_.stop();
    disk_.stop();
  }

  worker::AssemblyPorts ports(Network& network, DataPlane& data_plane, HostParts& parts) {
    worker::AssemblyPorts out{kernel_, parts.sandboxes, kernel_, balance_, disk_};
    out.set_ingress = std::bind_front(&FakeMesh::set_state, &mesh_);
    out.save_generation = std::bind_front(&WorkerDisk::save_generation, &disk_);
    out.connect = fake_channels(network, process_);
    out.source_towards = [this, &network](const HostPort&) {
      return network.address_of(machine_.index);
    };
    out.open_gossip = [this, &network](const HostPort& at, bool) {
      return open_gossip(network, at);
    };
    out.connect_presence = [this, &data_plane](Job on_lost) {
      return std::make_unique<PresenceUntilExit>(data_plane.connect(std::move(on_lost)), process_);
    };
    out.make_runtime = [this, &parts] {
      return make_fake_runtime(machine_.containerd, process_, parts.containers);
    };
    out.make_host_probes = [this] {
      return make_fake_probes(machine_.containerd, machine_.disk, process_);
    };
    out.list_copies = [this](const auto& done) {
      const Job list = [this, done] { done(machine_.containerd.volumes.list()); };
      machine_.disk.hung() ? machine_.disk.submit(process_, kFileLatency, list) : list();
    };
    out.shutdown.is_under_way = [] { return false; };  // A simulated host only loses power.
    if (machine_.checks_paths) {
      out.path_probes = std::make_shared<FakeProbeTransport>(network, process_, machine_.kernel,
                                                             machine_.data_plane);
    }
    return out;
  }

 private:
  // The fake loops already run on the strand.
  worker::KernelCallbacks callbacks_for(worker::Assembly& assembly) const {
    worker::KernelCallbacks out = worker::kernel_callbacks(assembly, [](const Job& job) { job(); });
    if (!machine_.checks_paths) out.overlays.on_probe_targets = nullptr;
    return out;
  }

  Result<std::unique_ptr<gossip::Transport>> open_gossip(Network& network, const HostPort& at) {
    if (machine_.kernel.taken_ports.contains(kGossipPort)) {
      return already_exists("the gossip port " + at.str() + " is in use");
    }
    return std::unique_ptr<gossip::Transport>(
        std::make_unique<FakeGossipTransport>(network, process_, at.port));
  }

  Machine& machine_;
  Process& process_;
  const worker::KernelCallbacks callbacks_;
  FakeKernel kernel_;
  FakeBalance balance_;
  FakeMesh mesh_;
  WorkerDisk disk_;
};

WorkerDaemon::WorkerDaemon(const node::Identity& identity, Machine& machine, Network& network,
                           Process& process, DataPlane& data_plane, HostParts& parts,
                           worker::AssemblyHooks hooks)
    : machine_(machine),
      process_(process),
      parts_(parts),
      assembly_(process.strand(), process.world(), process.world().rng()),
      host_(std::make_unique<Host>(machine, process, assembly_)) {
  const Status started =
      assembly_.start(load_worker_config(identity, machine),
                      host_->ports(network, data_plane, parts), std::move(hooks));
  SHOAL_CHECK(started.ok(), "a simulated host has no watch that could fail");
  assembly_.session().serve_calls(parts.moves);
  parts.assembly = &assembly_;
  if (!parts.fixed_addresses.empty()) parts.report_fixed_addresses();
}

WorkerDaemon::~WorkerDaemon() { assembly_.stop(); }

void WorkerDaemon::stop() {
  parts_.assembly = nullptr;
  assembly_.stop();
  host_->stop();
}

void WorkerDaemon::relocate(const node::Identity& identity) {
  assembly_.relocate(simulated_location(identity), machine_.node.description.hostname);
}

void WorkerDaemon::attach(const std::string& network, const std::string& name,
                          std::function<void(Result<worker::Attached>)> done) {
  worker::AttachRequest request{.network = network, .space = machine_.kernel.add_namespace(name)};
  request.spec.name = name;
  assembly_.worker().sandboxes().attach(worker::Scope::kOverlay, std::move(request),
                                        [this, done = std::move(done)](const auto& result) {
                                          if (process_.alive()) done(result);
                                        });
}

void WorkerDaemon::detach(const std::string& network, const std::string& name, bool force,
                          std::function<void(Status)> done) {
  assembly_.worker().sandboxes().detach(worker::Scope::kOverlay, network, name, force,
                                        [this, done = std::move(done)](const auto& result) {
                                          if (process_.alive()) done(result);
                                        });
}

}  // namespace shoal::cluster_sim
