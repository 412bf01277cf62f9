#include "tests/sim/cluster/worker_daemon.h"

#include <string>
#include <utility>
#include <vector>

#include "node/beacon_options.h"
#include "node/life_signs.h"
#include "tests/sim/cluster/fakes/gossip_transport.h"
#include "tests/sim/cluster/fakes/manager_channel.h"
#include "tests/sim/cluster/fakes/probe_transport.h"
#include "worker/overlay/paths/path_monitor.h"
#include "worker/overlay/worker.h"
#include "worker/overlay/worker_fakes.h"
#include "worker/service/ingress/ingress.h"
#include "worker/session/client.h"
#include "worker/tasks/task_runner.h"

namespace shoal::cluster_sim {
namespace {

constexpr size_t kLinkMtu = 1500;
constexpr char kMesh[] = "routing-mesh";

class WorkerDaemon final : public node::GossipSigns,
                           private worker::SessionObserver,
                           private worker::IngressPorts {
 public:
  WorkerDaemon(Machine& machine, Network& network, Process& process, DataPlane& data_plane)
      : machine_(machine),
        network_(network),
        process_(process),
        world_(process.world()),
        kernel_(machine.kernel, process),
        disk_(machine.worker_files, machine.disk, process),
        sandboxes_({resolvers_, world_, world_.rng(), poster(), timers()}),
        session_(session_config(), process.strand(), world_, world_.rng(), *this),
        worker_({machine.node.id, address_of(machine.index)},
                {session_, kernel_, sandboxes_, kernel_, kernel_, disk_, world_, world_.rng(),
                 poster(), timers(), std::bind_front(&WorkerDaemon::start_gossip, this),
                 [this] {
                   review_soon();
                   beacons_.review(false);
                   if (paths_) paths_->review_soon();
                 },
                 [this](const NodeId& from, const Bytes& note) {
                   if (paths_) paths_->on_note(from, note);
                 },
                 [this](ByteView datagram) { beacons_.receive(datagram); }}),
        beacons_(beacon_options(), worker_.catalogue().nodes(),
                 std::bind_front(&DataPlane::connect, &data_plane), process.strand(), world_),
        tasks_({machine.node.id, process.name(), "linux", "x86_64"},
               make_fake_runtime(machine.containerd, machine.disk, process, sandboxes_),
               make_fake_probes(machine.containerd, machine.disk, process), worker_.catalogue(),
               process.strand(), world_,
               [this](const auto& reports) { session_.tell_tasks(reports); }),
        ingress_(machine.node.id, *this, world_, process.make_timer(), [this](uint64_t round) {
          worker_.assignments().acknowledge_through(worker::RoundKind::kServices, kMesh, round);
        }) {
    set_worker(&worker_);
    const WorkerFiles& files = machine.worker_files;
    worker_.membership().allow(session_.identity_guard().standing().may_gossip);
    if (std::optional<worker::CachedCluster> cache = files.load_cache()) {
      worker_.start(files.records, std::move(cache->cluster), std::move(cache->assignments));
    } else {
      worker_.start(files.records, std::nullopt, {});
    }
    if (machine.checks_paths) start_path_checks();
    beacons_.review(true);
    worker_.assignments().subscribe(
        worker::AssignmentStage::kBeacons, "beacons",
        [this](const worker::AssignmentChange& change) { beacons_.review(change.nodes); });
    worker_.assignments().subscribe(
        worker::AssignmentStage::kTasks, "tasks",
        [this](const worker::AssignmentChange& change) { tasks_.on_assignments(change.update); });
    worker_.assignments().subscribe(worker::AssignmentStage::kRoutingMesh, kMesh,
                                    worker::RoundKind::kServices,
                                    [this](const worker::AssignmentChange& change, const auto&) {
                                      ingress_.follow(change);
                                      review_soon();
                                    });
    session_.set_health_source([this] { return process_.warnings(); });
    review_soon();
    session_.start();
  }
  ~WorkerDaemon() override {
    paths_.reset();
    session_.stop();
    worker_.stop();
  }
  WorkerDaemon(const WorkerDaemon&) = delete;
  WorkerDaemon& operator=(const WorkerDaemon&) = delete;

 private:
  std::function<void(Job)> poster() {
    return [this](Job job) { process_.post(std::move(job)); };
  }
  std::function<std::unique_ptr<Timer>()> timers() {
    return [this] { return process_.make_timer(); };
  }

  worker::SessionClientConfig session_config() const {
    using Origin = worker::StateOrigin::Kind;
    worker::SessionClientConfig config;
    config.connect = fake_channels(network_, process_);
    config.description = machine_.node.description;
    config.addresses = machine_.node.addresses;
    config.managers = machine_.managers;
    config.self = machine_.node.id;
    const bool rebooted = machine_.boots > 0 && !machine_.daemon_ran_since_boot;
    config.origin = {rebooted ? Origin::kEarlierBoot : Origin::kThisBoot,
                     process_.name() + "-" + std::to_string(machine_.boots)};
    config.source_towards = [address = address_of(machine_.index)](const HostPort&) {
      return address;
    };
    return config;
  }

  worker::dataplane::BeaconExchange::Options beacon_options() {
    const NodeId& self = machine_.node.id;
    auto options = node::beacon_options(self, tunnel_secret_of(self), {}, worker_);
    options.wants_keeping = [this] {
      return !worker_.catalogue().tasks().empty() && worker_.membership().allowed();
    };
    return options;
  }

  Result<std::unique_ptr<gossip::Gossip>> start_gossip(gossip::KeyRing keys, uint64_t epoch,
                                                       gossip::Observer& observer) {
    const HostPort address{address_of(machine_.index), kGossipPort};
    return gossip::Gossip::start(
        {machine_.node.id, machine_.cluster, address, address, epoch, kLinkMtu}, std::move(keys),
        process_.strand(), world_, world_.rng(), observer, [this](const HostPort&, bool) {
          return std::unique_ptr<gossip::Transport>(
              std::make_unique<FakeGossipTransport>(network_, process_));
        });
  }

  void start_path_checks() {
    paths_ = std::make_unique<worker::PathMonitor>(
        machine_.node.id, std::make_shared<FakeProbeTransport>(network_, process_, machine_.kernel),
        worker_, process_.strand(), world_, world_.rng());
    kernel_.watch([this](const auto& state) { paths_->set_targets(probe_targets(state)); });
  }

  void review_soon() {
    if (std::exchange(review_due_, true)) return;
    process_.post([this] {
      review_due_ = false;
      ingress_.review();
    });
  }

  // SessionObserver
  void on_session(bool active, const HostPort& /*manager*/, const Error& /*error*/) override {
    worker_.on_session(active);
  }
  void on_standing(const worker::Standing& standing) override {
    worker_.membership().allow(standing.may_gossip);
  }
  void on_cluster(worker::ClusterInfo cluster) override {
    tasks_.on_node_status(cluster.node.status);
    worker_.on_cluster(std::move(cluster));
  }
  void on_assignments(const worker::Assignments& assignments, Instant opened) override {
    worker_.on_assignments(assignments, opened);
  }
  void on_read_logs(worker::ReadLogs /*read*/) override {}
  std::optional<Instant> heard(const HostPort& manager) const override {
    return worker_.heard(manager);
  }

  // IngressPorts
  void set_state(worker::IngressState state,
                 std::function<void(worker::IngressPass)> done) override {
    kernel_.set_ingress(std::move(state), std::move(done));
  }
  const worker::Catalogue& catalogue() const override { return worker_.catalogue(); }
  const worker::Attachment* attachment(const std::string& name) const override {
    for (const worker::SandboxEndpoint* each : sandboxes_.table().named(name)) {
      if (each->attached()) return &each->record;
    }
    return nullptr;
  }
  std::vector<const worker::Attachment*> attachments(const NetworkId& network) const override {
    std::vector<const worker::Attachment*> all;
    for (const auto& [id, each] : sandboxes_.table().on_network(network)) {
      if (each->attached()) all.push_back(&each->record);
    }
    return all;
  }
  Revision revision(const NetworkId& network) const override {
    return {sandboxes_.table().revision(network), worker_.remote_endpoints().revision(network),
            worker_.reach_revision()};
  }
  bool knows_peers() const override { return worker_.knows_peers(); }
  const std::set<NodeId>& missing() const override { return worker_.missing(); }
  const worker::PeerReach& reach() const override { return worker_.reach(); }
  const SharedList<worker::RemoteEndpoint>& peers() const override {
    return worker_.remote_endpoints().remotes();
  }
  void attach(worker::AttachRequest request,
              std::function<void(Result<worker::Attached>)> done) override {
    worker_.attach(std::move(request), std::move(done));
  }
  void detach(const EndpointId& id, std::function<void(Status)> done) override {
    worker_.detach("", id.str(), false, std::move(done));
  }

  Machine& machine_;
  Network& network_;
  Process& process_;
  World& world_;
  bool review_due_ = false;
  std::unique_ptr<worker::PathMonitor> paths_;
  FakeKernel kernel_;
  WorkerDisk disk_;
  worker::fakes::FakeResolvers resolvers_;
  worker::Sandboxes sandboxes_;
  worker::SessionClient session_;
  worker::Worker worker_;
  worker::dataplane::BeaconExchange beacons_;
  worker::TaskRunner tasks_;
  worker::Ingress ingress_;
};

}  // namespace

std::unique_ptr<manager::LifeSigns> start_worker_daemon(Machine& machine, Network& network,
                                                        Process& process, DataPlane& data_plane) {
  return std::make_unique<WorkerDaemon>(machine, network, process, data_plane);
}

}  // namespace shoal::cluster_sim
