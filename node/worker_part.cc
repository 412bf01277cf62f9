#include "node/worker_part.h"

#include <algorithm>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "diagnose/observe/host.h"
#include "gossip/swim/pace.h"
#include "model/ingress.h"
#include "node/beacon_options.h"
#include "node/identity/host_record.h"
#include "node/identity/tunnel_key.h"
#include "vxlan/crypt/noise.h"
#include "worker/overlay/paths/path_monitor.h"
#include "worker/overlay/paths/probe_sockets.h"

namespace shoal::node {
namespace {

gossip::Location gossip_location_of(const Identity& identity, const Underlay& underlay) {
  return {.bind = {identity.listen.ip, identity.gossip_port},
          .advertise = {identity.advertise.ip, identity.gossip_port},
          .link_mtu = underlay.mtu};
}

// Returns where a manager's node reaches its own cluster port. The advertised address may be
// missing from the host, and not every NAT sends a host's own packets back to it.
HostPort own_manager(const Identity& identity, const Underlay& underlay) {
  if (underlay.source == identity.advertise.ip && underlay.mtu != 0) return identity.advertise;
  constexpr uint32_t kLoopback = 0x7f000001;  // A wildcard listener accepts both families.
  const Ip& listen = identity.listen.ip;
  return {listen.is_unspecified() ? Ip::v4(kLoopback) : listen, identity.listen.port};
}

void follow_policies(const worker::Worker& worker, worker::LocalNetworks& networks) {
  networks.follow_cluster(&worker.catalogue(), &worker.policies());
}

}  // namespace

manager::NodeAddresses addresses_of(const Identity& identity) {
  manager::NodeAddresses out;
  if (identity.role == manager::Role::kManager) out.control = identity.advertise;
  if (out.control) out.alternates = identity.alternates;
  out.gossip = HostPort{identity.advertise.ip, identity.gossip_port};
  out.data_path = identity.data_path;
  return out;
}

WorkerPart::WorkerPart(Strand& strand, Hooks hooks) : strand_(strand), hooks_(std::move(hooks)) {}

Result<std::unique_ptr<WorkerPart>> WorkerPart::start(
    const Identity& identity, const Underlay& underlay, const Paths& paths, const Config& config,
    manager::NodeDescription description, Strand& strand, Clock& clock, Rng& rng, HostPart& host,
    worker::Containers& containers, Hooks hooks) {
  SHOAL_TRY(worker::overlay_files::prepare(paths.state_dir));
  worker::StateDirectory::Loaded loaded = SHOAL_TRY(worker::StateDirectory::load(paths.state_dir));
  std::unique_ptr<WorkerPart> part(new WorkerPart(strand, std::move(hooks)));
  WorkerPart* const raw = part.get();
  part->gossip_location_ = gossip_location_of(identity, underlay);
  part->source_ = underlay.source;
  part->alternates_ = identity.alternates;

  const crypto::SecretKey tunnel_secret = SHOAL_TRY(load_or_make_tunnel_key(paths.state_dir, rng));
  const vxlan::PublicKey tunnel_key = vxlan::KeyPair::from_secret(tunnel_secret).public_key;
  worker::DataPlaneOptions options;
  options.tunnel_secret = tunnel_secret;
  options.cluster_id = identity.cluster.str();
  options.process = &host.process();
  options.fast_path = config.overlay_fast_path.value_or(false);
  if (config.encryption_rekey) {
    options.tunnel_rekey = std::chrono::seconds(*config.encryption_rekey);
  }
  options.run_dir = paths.run_dir;
  options.on_endpoint_gone = [raw, &strand](const EndpointId& id, const std::string& reason) {
    strand.post([raw, id, reason] {
      if (raw->worker_) raw->worker_->on_endpoint_gone(id, reason);
    });
  };
  options.dns_needed_elsewhere = [&host](const worker::NamespaceRef& space) {
    return host.dns_needed(space);
  };
  options.on_problems = [raw, &strand](std::vector<std::string> problems) {
    strand.post([raw, problems = std::move(problems)]() mutable {
      if (raw->worker_) raw->worker_->kernel().set_problems(std::move(problems));
    });
  };
  options.on_drops = [raw, &strand](std::map<std::string, uint64_t> drops) {
    strand.post([raw, drops = std::move(drops)]() mutable {
      if (raw->worker_) raw->worker_->on_drops(std::move(drops));
    });
  };
  options.on_groups = [raw, &strand](const NetworkId& network, worker::GroupSet groups) {
    strand.post([raw, network, groups = std::move(groups)] {
      if (raw->worker_) raw->worker_->lan().on_groups(network, groups);
    });
  };
  options.on_sightings = [raw, &strand](std::vector<worker::Sighting> sightings) {
    strand.post([raw, sightings = std::move(sightings)] {
      if (raw->worker_) raw->worker_->lan().on_sightings(sightings);
    });
  };
  options.on_tunnel_paths = [raw, &strand](worker::TunnelPaths tunnel) {
    strand.post([raw, tunnel = std::move(tunnel)]() mutable {
      if (!raw->worker_) return;
      raw->session_->report_tunnel(tunnel.paths);
      raw->worker_->sites().set_tunnel_paths(std::move(tunnel));
    });
  };
  const auto probe_sockets = SHOAL_TRY(worker::ProbeSockets::create());
  options.probe_sockets = probe_sockets;
  options.on_probe_targets = [raw, &strand](worker::ProbeTargets targets) {
    strand.post([raw, targets = std::move(targets)] {
      if (raw->paths_) raw->paths_->set_targets(targets);
    });
  };
  options.on_repair = [](size_t repairs) {
    log::warn("data_plane", "repaired kernel state changed by another process changes={}", repairs);
  };
  auto data_plane = SHOAL_TRY(worker::DataPlane::start(std::move(options)));
  part->data_plane_ = data_plane.get();
  part->kernel_ = std::make_unique<worker::KernelAdapter>(std::move(data_plane), strand);

  const worker::TaskPlace place{identity.node, description.hostname, description.os,
                                description.architecture};
  worker::BalancerOptions balancer;
  balancer.on_problems = [raw, &strand](std::vector<std::string> problems) {
    strand.post([raw, problems = std::move(problems)]() mutable {
      if (raw->worker_) raw->worker_->on_balance_problems(std::move(problems));
    });
  };
  part->balance_ = std::make_unique<worker::BalanceAdapter>(
      SHOAL_TRY(worker::Balancer::start(std::move(balancer))), strand);
  part->ingress_ = SHOAL_TRY(IngressPart::start(paths, strand));

  worker::SessionClientConfig session;
  session.connect = worker::grpc_channels(identity_files(paths.state_dir));
  std::vector<Prefix> routes = SHOAL_TRY(worker::HostRouteWatch::read());
  session.description = std::move(description);
  session.description.host_routes = routes;
  session.description.tunnel_key = as_text(tunnel_key);
  describe_certificate(identity, session.description);
  session.addresses = addresses_of(identity);
  session.self = identity.node;
  session.own_manager = part->hooks_.own_manager;
  session.source_towards = diagnose::address_towards;
  part->generation_path_ = paths.generation();
  if (const auto text = read_file(paths.generation())) {
    session.generation = worker::decode_generation(*text);
  }
  session.origin = read_state_origin(paths.state_dir, clock.wall());
  const bool copied = session.origin.kind == worker::StateOrigin::Kind::kOtherHost;
  std::optional<worker::ClusterInfo> cluster;
  worker::Assignments assignments;
  if (loaded.cluster) {
    cluster = std::move(loaded.cluster->cluster);
    assignments = std::move(loaded.cluster->assignments);
    for (const manager::Node& node : cluster->managers) {
      const auto& control = node.addresses.control;
      if (control && node.id == identity.node) {
        if (!copied || *control == own_manager(identity, underlay)) continue;
        session.original_manager = control;
      }
      if (control) session.managers.push_back(*control);
    }
  }
  // The cache is newer than the identity, whose managers may have moved since.
  for (const HostPort& manager : identity.managers) {
    const bool known = std::ranges::count(session.managers, manager) > 0;
    if (!known && manager != identity.advertise) session.managers.push_back(manager);
  }
  if (identity.role == manager::Role::kManager) {
    session.managers.insert(session.managers.begin(), own_manager(identity, underlay));
  }
  SHOAL_TRY(strand.call([&]() -> Status {
    part->disk_ = std::make_unique<worker::StateDirectory>(paths.state_dir, strand);
    part->session_ =
        std::make_unique<worker::SessionClient>(std::move(session), strand, clock, rng, *part);
    const auto start_gossip = [raw, identity, detection = config.detection_time, &strand, &clock,
                               &rng](gossip::KeyRing keys, uint64_t epoch,
                                     gossip::Observer& observer) {
      gossip::Config config;
      config.self = identity.node;
      config.cluster = identity.cluster;
      config.bind = raw->gossip_location_.bind;
      config.advertise = raw->gossip_location_.advertise;
      config.epoch = epoch;
      config.link_mtu = raw->gossip_location_.link_mtu;
      if (detection) config.swim = gossip::detecting_within(std::chrono::seconds(*detection));
      return gossip::Gossip::start(config, std::move(keys), strand, clock, rng, observer);
    };
    part->worker_ = std::make_unique<worker::Worker>(
        worker::WorkerConfig{identity.node, identity.data_path, underlay.vtep,
                             paths.run_dir + "/floating"},
        worker::Ports{*part->session_, *part->kernel_, host.sandboxes(), host.networks().gwbridge(),
                      *part->balance_, *part->disk_, clock, rng,
                      [&strand](std::function<void()> work) { strand.post(std::move(work)); },
                      [&strand] { return strand.make_timer(); }, start_gossip,
                      [raw] {
                        raw->ingress_->review_soon();
                        if (raw->paths_) raw->paths_->review_soon();
                        if (raw->beacons_) raw->beacons_->review(false);
                      },
                      [raw](const NodeId& from, const Bytes& body) {
                        if (raw->paths_) raw->paths_->on_note(from, body);
                      },
                      [raw](ByteView datagram) {
                        if (raw->beacons_) raw->beacons_->receive(datagram);
                      }});
    part->session_->set_health_source(part->hooks_.health);
    part->worker_->membership().allow(part->session_->identity_guard().standing().may_gossip);
    // The start may create gateway endpoints, which need their policies.
    part->local_networks_ = &host.networks();
    follow_policies(*part->worker_, host.networks());
    part->worker_->start(std::move(loaded.state), std::move(cluster), std::move(assignments));
    follow_policies(*part->worker_, host.networks());
    part->paths_ = std::make_unique<worker::PathMonitor>(identity.node, probe_sockets,
                                                         *part->worker_, strand, clock, rng);
    part->start_floating_ips(identity, paths, host, clock);
    part->start_beacons(identity.node, tunnel_secret, paths, config, host, clock);
    part->tasks_ = std::make_unique<worker::TaskRunner>(
        place, worker::make_task_runtime(containers, part->hooks_.image_supply),
        worker::make_host_probes(paths.containerd, {paths.state_dir, paths.containers_dir}),
        part->worker_->catalogue(), strand, clock,
        [raw](const auto& reports) { raw->session_->tell_tasks(reports); });
    part->shutdown_ = std::make_unique<ShutdownWatch>(paths.run_dir, *part->tasks_, strand, clock);
    part->logs_ = std::make_unique<worker::TaskLogs>(
        containers, strand,
        [raw](dispatch::SendLogsRequest piece, std::function<void(Status)> done) {
          raw->session_->send_logs(std::move(piece), std::move(done));
        });
    part->ingress_->follow(identity.node, *part->worker_, clock);
    part->subscribe_to_assignments();
    part->routes_ = SHOAL_TRY(worker::HostRouteWatch::start(
        strand, clock, std::move(routes),
        [raw](std::vector<Prefix> now) { raw->session_->set_host_routes(std::move(now)); }));
    const auto report = [raw] { raw->session_->set_local_ranges(raw->local_networks_->ranges()); };
    part->local_networks_->watch_ranges(report);
    report();
    part->addresses_ = std::make_unique<AddressKeeper>(
        identity, paths.known_addresses(), *part->session_, *part->worker_, strand, clock);
    part->session_->start();
    return ok_status();
  }));
  return part;
}

void WorkerPart::start_beacons(const NodeId& self, const crypto::SecretKey& tunnel_secret,
                               const Paths& paths, const Config& config, HostPart& host,
                               const Clock& clock) {
  const std::chrono::seconds detection_time(config.detection_time.value_or(0));
  auto options = beacon_options(self, tunnel_secret, detection_time, *worker_);
  options.wants_keeping = [this, shutdown = worker::HostShutdown(paths.run_dir)] {
    const auto is_workload = [](const auto& item) { return !item.second.record.is_gate(); };
    // The holder of a floating IP needs the other nodes to keep its ingress endpoint.
    const bool has_workloads =
        !worker_->catalogue().tasks().empty() || !floating_ips().empty() ||
        std::ranges::any_of(worker_->endpoint_table().all(worker::Scope::kOverlay), is_workload);
    return has_workloads && session_->identity_guard().standing().may_gossip &&
           !shutdown.is_under_way();
  };
  beacons_ = std::make_unique<worker::dataplane::BeaconExchange>(
      std::move(options), worker_->catalogue().nodes(),
      worker::dataplane::presence_of(host.process()), strand_, clock);
  beacons_->review(true);
}

void WorkerPart::start_floating_ips(const Identity& identity, const Paths& paths, HostPart& host,
                                    const Clock& clock) {
  const auto describe = [this, self = identity.node,
                         shutdown = worker::HostShutdown(paths.run_dir)] {
    using Will = worker::FloatingIpCandidacy::Will;
    worker::FloatingIpNode node{.self = self, .has_session = session_->reachable()};
    const auto gates = worker_->endpoint_table().named(manager::ingress_endpoint_name(self));
    node.has_mesh = std::ranges::any_of(gates, &worker::SandboxEndpoint::attached);
    node.nodes = worker_->catalogue().nodes().size();
    const auto& cluster = worker_->cluster();
    if (!cluster || leaving_ || refused() || shutdown.is_under_way() ||
        !session_->identity_guard().standing().may_gossip) {
      return node;
    }
    if (cluster->node.spec.availability == manager::Availability::kActive) node.will = Will::kTake;
    if (cluster->node.spec.availability == manager::Availability::kPause) node.will = Will::kKeep;
    return node;
  };
  floating_ips_ = std::make_unique<worker::dataplane::FloatingIpClient>(
      worker::dataplane::FloatingIpClient::Options{identity.cluster, identity.node, describe,
                                                   [this] { return ingress_->condition(); }},
      worker_->catalogue(), worker_->liveness(), worker_->reach(), host.process(), strand_, clock);
  floating_ips_->review();
}

std::vector<worker::FloatingIpReport> WorkerPart::floating_ips() const {
  return floating_ips_ ? floating_ips_->reports() : std::vector<worker::FloatingIpReport>();
}

WorkerPart::~WorkerPart() {
  strand_.call([this] {
    if (local_networks_ != nullptr) local_networks_->watch_ranges({});
    // The host may have begun to shut down.
    if (beacons_) beacons_->review(false);
    beacons_.reset();
    if (floating_ips_) floating_ips_->review();
    floating_ips_.reset();
    addresses_.reset();
    routes_.reset();
    paths_.reset();
    logs_.reset();
    shutdown_.reset();
    tasks_.reset();
    if (ingress_) ingress_->stop();
    if (session_) session_->stop();
    if (worker_) worker_->stop();
    if (local_networks_ != nullptr) local_networks_->follow_cluster(nullptr, nullptr);
    worker_.reset();
    session_.reset();
    disk_.reset();
  });
  ingress_.reset();
  kernel_.reset();
  balance_.reset();
  // What these two posted until their end refers to this object.
  strand_.call([] {});
}

void WorkerPart::relocate(const Identity& identity, const Underlay& underlay,
                          const std::string& hostname) {
  session_->set_hostname(hostname);
  if (tasks_) tasks_->set_hostname(hostname);
  const gossip::Location location = gossip_location_of(identity, underlay);
  const gossip::Location before = std::exchange(gossip_location_, location);
  if (location != before) worker_->membership().relocate(location);
  const bool moved = worker_->sites().set_data_path(identity.data_path, underlay.vtep);
  const bool has_new_alternates =
      std::exchange(alternates_, identity.alternates) != identity.alternates;
  // A promotion registers the control address by itself, when the cluster port is open.
  if (moved || has_new_alternates || location.advertise != before.advertise) {
    session_->set_addresses(addresses_of(identity));
  }
  if (std::exchange(source_, underlay.source) != underlay.source) session_->reconnect();
  if (session_->reachable()) return;
  std::vector<HostPort> managers = worker_->membership().moved_managers();
  if (identity.role == manager::Role::kManager) managers.push_back(own_manager(identity, underlay));
  session_->add_managers(managers);
}

void WorkerPart::on_session(bool active, const HostPort& manager, const Error& error) {
  // A later attempt may reach only a follower, whose answer does not undo the removal.
  if (removed_ && !active) return worker_->on_session(false);
  const bool known = refused();
  if (session_error_.message.empty()) session_lost_at_ = std::chrono::steady_clock::now();
  session_error_ = active ? Error{} : error;
  removed_ = session_->fence().confirms_removal(session_error_);
  if (removed_) {
    log::warn("session", "this node was removed from the cluster; stopping its tasks manager={}",
              manager.str());
    if (tasks_) tasks_->evict();
  } else if (refused() && !known) {
    log::error("session",
               "the managers reject this node; containers and networks keep working error={}",
               error.message);
  }
  if (!active && session_error_.message.empty()) {
    session_error_ = unavailable("no session with the manager at " + manager.str());
  }
  worker_->on_session(active);
  if (!active) return;
  {
    const std::lock_guard lock(mutex_);
    registered_ = true;
  }
  registered_changed_.notify_all();
}

void WorkerPart::on_standing(const worker::Standing& standing) {
  worker_->membership().allow(standing.may_gossip);
  // The node's tasks belong to the other host.
  if (standing.clone && tasks_) tasks_->on_assignments({.complete = true});
  hooks_.on_standing(standing);
}

// The strand must not wait for an fsync. If a power failure loses the record, registering
// writes it again.
void WorkerPart::on_generation(const worker::GenerationFence::Record& record) {
  const Status saved = write_file_atomic(generation_path_, worker::encode_generation(record), 0600,
                                         Outlives::kProcess);
  if (saved) return;
  log::warn("session", "cannot record the cluster's generation error={}", saved.error().message);
}

void WorkerPart::on_cluster(worker::ClusterInfo cluster) {
  worker_->on_cluster(cluster);
  if (addresses_) addresses_->review();
  if (tasks_) tasks_->on_node_status(cluster.node.status);
  hooks_.on_cluster(cluster);
  if (cluster.checking_nat) return;
  {
    const std::lock_guard lock(mutex_);
    nat_checked_ = true;
    nat_address_ = cluster.node.addresses.nat_address;
  }
  registered_changed_.notify_all();
}

void WorkerPart::on_assignments(const worker::Assignments& assignments, Instant opened) {
  worker_->on_assignments(assignments, opened);
}

void WorkerPart::subscribe_to_assignments() {
  using Change = worker::AssignmentChange;
  using Stage = worker::AssignmentStage;
  worker::AssignmentFeed& feed = worker_->assignments();
  feed.subscribe(Stage::kLocalPolicies, "local-policies", [this](const Change& change) {
    if (!change.services.empty() || change.nodes) follow_policies(*worker_, *local_networks_);
  });
  feed.subscribe(Stage::kFloatingIps, "floating-ips", [this](const Change& change) {
    if (change.shared_objects) floating_ips_->review();
  });
  feed.subscribe(Stage::kBeacons, "beacons",
                 [this](const Change& change) { beacons_->review(change.nodes); });
  feed.subscribe(Stage::kTasks, "tasks", [this](const Change& change) {
    const bool stops = std::ranges::any_of(change.update.tasks, &worker::AssignedTask::stop);
    if (tasks_)
      tasks_->on_assignments(change.update, stops && paths_ ? paths_->distance() : Duration());
  });
}

void WorkerPart::on_read_logs(worker::ReadLogs read) {
  if (logs_) logs_->read(std::move(read));
}

worker::PathSnapshot WorkerPart::path_checks() const {
  return paths_ ? paths_->snapshot() : worker::PathSnapshot();
}

void WorkerPart::end_tasks() {
  strand_.call([this] {
    shutdown_.reset();
    tasks_.reset();
  });
}

bool WorkerPart::is_reconnecting() const {
  return std::chrono::steady_clock::now() - session_lost_at_ < std::chrono::seconds(5);
}

bool WorkerPart::refused() const {
  return session_error_.code == ErrorClass::kUnauthenticated ||
         session_error_.code == ErrorClass::kPermissionDenied ||
         session_error_.code == ErrorClass::kNotFound;
}

bool WorkerPart::wait_registered(std::chrono::milliseconds timeout, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  return registered_changed_.wait_for(lock, stop, timeout, [this] { return registered_; });
}

std::optional<Ip> WorkerPart::wait_nat_address(std::chrono::milliseconds timeout,
                                               const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  registered_changed_.wait_for(lock, stop, timeout, [this] { return nat_checked_; });
  return nat_address_;
}

}  // namespace shoal::node
