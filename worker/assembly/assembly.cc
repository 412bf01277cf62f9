#include "worker/assembly/assembly.h"

#include <algorithm>
#include <utility>

#include "base/runtime/log.h"
#include "base/types/check.h"
#include "gossip/driver/relays.h"
#include "gossip/swim/pace.h"
#include "model/ingress.h"
#include "vxlan/crypt/noise.h"
#include "worker/assembly/holdings.h"
#include "worker/assembly/manager_search.h"
#include "worker/assembly/path_monitor.h"
#include "worker/assembly/update_ports.h"
#include "worker/assembly/withdrawal_exchange.h"
#include "worker/dataplane/client/floating_ip_client.h"
#include "worker/policy/policy_resolver.h"
#include "worker/session/offer.h"
#include "worker/tasks/task_logs.h"
#include "worker/tasks/task_runner.h"

namespace shoal::worker {
namespace {

gossip::Location gossip_location_of(const NodeLocation& location) {
  return {.bind = {location.listen.ip, location.gossip_port},
          .advertise = {location.advertise.ip, location.gossip_port},
          .link_mtu = location.mtu};
}

// Returns the cached backends that have none of their overlay endpoints left. An earlier daemon saw
// their namespaces go, and could not tell the leader.
std::set<TaskId> detached_backends(const Worker& worker, const NodeId& self) {
  const Catalogue& catalogue = worker.catalogue();
  std::map<TaskId, bool> attached;
  for (const auto& [id, endpoint] : catalogue.endpoints()) {
    const auto network = catalogue.networks().find(endpoint.network_id);
    if (network == catalogue.networks().end() || network->second->spec.swarm_scope) continue;
    attached[endpoint.task_id] |= worker.sandboxes().table().find(id) != nullptr;
  }
  std::set<TaskId> out;
  for (const auto& [service, task] : catalogue.backends_on(self)) {
    if (attached.contains(task) && !attached.at(task)) out.insert(task);
  }
  return out;
}

Authority first_authority(const AssemblyConfig& config) {
  return authority_of(config.origin.kind,
                      config.cache && config.cache->cluster.node.addresses.gossip ==
                                          config.location.addresses().gossip);
}

}  // namespace

Assembly::Assembly(Strand& strand, Clock& clock, Rng& rng)
    : strand_(strand), clock_(clock), rng_(rng), mesh_(strand) {}

Assembly::~Assembly() { SHOAL_CHECK(!running(), "the worker was not stopped"); }

Status Assembly::start(AssemblyConfig config, AssemblyPorts ports, AssemblyHooks hooks) {
  ports_ = std::make_unique<AssemblyPorts>(std::move(ports));
  hooks_ = std::move(hooks);
  location_ = config.location;
  SessionObserver& observer = *this;
  session_ =
      std::make_unique<SessionClient>(session_config(config), strand_, clock_, rng_, observer);
  worker_ = std::make_unique<Worker>(
      WorkerConfig{config.self, location_.data_path, location_.vtep, config.claims_dir},
      worker_ports(config));
  first_authority_ = first_authority(config);
  withdrawals_ =
      std::make_unique<WithdrawalExchange>(config.self, first_authority_, *worker_, strand_);
  review_lease_trust();
  session_->set_health_source(hooks_.health);
  worker_->membership().allow(session_->identity_guard().standing().may_gossip);
  // The start may create gateway endpoints, which need their policies.
  follow_policies();
  if (config.cache) {
    worker_->start(std::move(config.records), std::move(config.cache->cluster),
                   std::move(config.cache->assignments));
  } else {
    worker_->start(std::move(config.records), std::nullopt, {});
  }
  offered_ = std::make_unique<OfferedParts>(worker_->catalogue());
  follow_policies();
  if (ports_->path_probes) {
    paths_ = std::make_unique<PathMonitor>(config.self, std::move(ports_->path_probes), *worker_,
                                           strand_, clock_, rng_);
  }
  updates_ = std::make_unique<UpdateReporter>(
      config.self, update_ports(*worker_, paths_.get(), *session_, strand_), clock_);
  // A node that never answers would delay each placement that depends on the copies.
  if (!ports_->list_copies) {
    ports_->list_copies = [](const auto& done) { done(CopyReporter::Copies()); };
  }
  copies_ = std::make_unique<CopyReporter>(
      ports_->list_copies, std::bind_front(&SessionClient::report_copies, session_.get()), strand_,
      clock_);
  if (ports_->floating_ips != nullptr) start_floating_ips(config);
  start_beacons(config);
  start_search(config);
  start_tasks(config);
  mesh_.start(config.self, *worker_, clock_, ports_->set_ingress);
  subscribe_to_assignments();
  SHOAL_TRY(ports_->start_watches());
  session_->start();
  return ok_status();
}

void Assembly::stop() {
  if (!running()) return;
  // The host may have begun to shut down.
  beacons_->review(false);
  beacons_.reset();
  search_.reset();
  if (floating_ips_) floating_ips_->review();
  floating_ips_.reset();
  ports_->stop_watches();
  updates_.reset();
  copies_.reset();
  paths_.reset();
  logs_.reset();
  shutdown_.reset();
  tasks_.reset();
  mesh_.stop();
  session_->stop();
  worker_->stop();
  ports_->follow_policies(nullptr, nullptr);
  withdrawals_.reset();
  offered_.reset();
  worker_.reset();
  session_.reset();
  ports_.reset();
}

SessionClientConfig Assembly::session_config(const AssemblyConfig& config) const {
  FirstManagers managers =
      first_managers(config.self, location_,
                     config.cache ? config.cache->cluster.managers : std::vector<manager::Node>(),
                     config.managers, config.origin.kind == StateOrigin::Kind::kOtherHost);
  SessionClientConfig session{.connect = ports_->connect,
                              .description = config.description,
                              .addresses = location_.addresses(),
                              .managers = std::move(managers.addresses),
                              .self = config.self,
                              .origin = config.origin,
                              .original_manager = managers.original,
                              .generation = config.generation,
                              .own_manager = hooks_.own_manager,
                              .source_towards = ports_->source_towards};
  const vxlan::PublicKey tunnel_key = vxlan::KeyPair::from_secret(config.tunnel_secret).public_key;
  session.description.tunnel_key = as_text(tunnel_key);
  return session;
}

Ports Assembly::worker_ports(const AssemblyConfig& config) {
  Ports ports{*session_,
              ports_->kernel,
              ports_->sandboxes,
              ports_->ways_out,
              ports_->balance,
              ports_->disk,
              clock_,
              rng_};
  ports.post = [&strand = strand_](std::function<void()> work) { strand.post(std::move(work)); };
  ports.make_timer = [&strand = strand_] { return strand.make_timer(); };
  ports.start_gossip = [this, self = config.self, cluster = config.cluster,
                        detection = config.detection_time](gossip::KeyRing keys, uint64_t epoch,
                                                           gossip::Observer& observer) {
    const gossip::Location at = gossip_location_of(location_);
    gossip::Config settings{self, cluster, at.bind, at.advertise, epoch, at.link_mtu};
    if (detection) settings.swim = gossip::detecting_within(*detection);
    return gossip::Gossip::start(settings, std::move(keys), strand_, clock_, rng_, observer,
                                 ports_->open_gossip);
  };
  ports.on_change = [this] {
    mesh_.review_soon();
    if (withdrawals_) withdrawals_->review_soon();
    if (paths_) paths_->review_soon();
    if (beacons_) beacons_->review(false);
  };
  ports.on_note = [this](const NodeId& from, const Bytes& body) {
    if (const auto invitation = manager::decode_invitation(body)) session_->invite(*invitation);
    if (paths_) paths_->on_note(from, body);
  };
  ports.on_marked_datagram = [this](const HostPort& from, ByteView datagram) {
    if (beacons_) beacons_->receive(datagram);
    if (search_) search_->receive(from, datagram);
  };
  ports.on_withdrawal = [this](const NodeId& owner, const std::string& key, ByteView value) {
    withdrawals_->receive(owner, key, value);
  };
  ports.on_gossip_started = [this] { withdrawals_->on_gossip_started(); };
  ports.on_task_gone = [this](const TaskId& task) {
    if (tasks_) tasks_->on_namespace_gone(task);
  };
  ports.generation = [this] { return session_->fence().record().generation.value_or(0); };
  return ports;
}

void Assembly::start_floating_ips(const AssemblyConfig& config) {
  const auto describe = [this, self = config.self] {
    const auto gates = worker_->sandboxes().table().named(manager::ingress_endpoint_name(self));
    // A trial restore must leave the addresses to any live node that can serve them.
    const bool paused = hooks_.own_manager && hooks_.own_manager().paused;
    const bool has_mesh = !paused && std::ranges::any_of(gates, &SandboxEndpoint::attached);
    return FloatingIpNode{.self = self,
                          .will = participation().floating_ip_will(),
                          .has_session = session_->reachable(),
                          .has_mesh = has_mesh,
                          .nodes = worker_->catalogue().nodes().size()};
  };
  floating_ips_ = std::make_unique<dataplane::FloatingIpClient>(
      dataplane::FloatingIpClient::Options{config.cluster, config.self, describe,
                                           [this] { return mesh_.condition(); }},
      worker_->catalogue(), worker_->peers().liveness(), worker_->services().reach(),
      *ports_->floating_ips, strand_, clock_);
  floating_ips_->review();
}

void Assembly::start_beacons(const AssemblyConfig& config) {
  dataplane::BeaconExchange::Options options{config.self, config.tunnel_secret};
  options.timeout = std::max(options.timeout, config.detection_time.value_or(Duration()));
  options.wants_keeping = [this] { return participation().wants_keeping(has_workloads()); };
  options.on_kept = [this](const auto& change) {
    worker_->peers().on_beacons(change.node, change.until);
  };
  options.on_beacon = [this](const NodeId& node, WallTime until) {
    gossip::Relays* const relays = gossip::relays_of(worker_->membership().running());
    if (relays != nullptr) relays->beacon_received(node, until);
  };
  options.on_daemon_runs = [this](const NodeId& node) { worker_->peers().on_daemon_runs(node); };
  beacons_ = std::make_unique<dataplane::BeaconExchange>(
      std::move(options), worker_->catalogue().nodes(), ports_->connect_presence, strand_, clock_);
  beacons_->review(true);
}

void Assembly::start_search(const AssemblyConfig& config) {
  ManagerSearch::Ports ports;
  ports.send = [this](const HostPort& to, ByteView datagram) {
    gossip::Gossip* const gossip = worker_->membership().running();
    if (gossip != nullptr) gossip->send_marked_datagram(to, datagram);
  };
  ports.own_managers = [this] { return own_managers(); };
  ports.on_answer = [this](const manager::Invitation& answer) {
    const bool is_news = answer.generation != session_->fence().record().generation;
    if (is_news || !session_->reachable()) session_->invite(answer);
  };
  search_ = std::make_unique<ManagerSearch>(config.self, config.tunnel_secret,
                                            worker_->catalogue().nodes(), std::move(ports),
                                            strand_.make_timer(), clock_, rng_);
  if (config.location.is_manager && config.cache) search_->ask_on_return();
}

// The asking node may be at this node's site, and need the same address for a manager.
std::optional<manager::Invitation> Assembly::own_managers() const {
  const std::optional<ClusterInfo>& cluster = worker_->cluster();
  if (!cluster || !session_->reachable()) return std::nullopt;
  manager::Invitation out{session_->fence().record().generation.value_or(0)};
  for (const manager::Node& node : cluster->managers) {
    const std::optional<HostPort>& control = node.addresses.control;
    if (!control) continue;
    std::vector<HostPort> all{session_->addresses().likeliest(*control)};
    if (all.front() != *control) all.push_back(*control);
    const auto at = control == session_->manager() ? out.managers.begin() : out.managers.end();
    out.managers.insert(at, all.begin(), all.end());
  }
  if (out.managers.empty()) return std::nullopt;
  return out;
}

void Assembly::start_tasks(const AssemblyConfig& config) {
  const manager::NodeDescription& host = config.description;
  tasks_ = std::make_unique<TaskRunner>(
      TaskPlace{config.self, host.hostname, host.os, host.architecture}, ports_->make_runtime(),
      ports_->make_host_probes(), worker_->catalogue(), strand_, clock_,
      [this] { session_->reconnect(); },
      [this](const auto& reports) { session_->tell_tasks(reports); });
  // A task starts only after a leader has accepted the host, which then records its boot.
  tasks_->watch(config.origin.kind == StateOrigin::Kind::kEarlierBoot,
                std::bind_front(&WithdrawalExchange::withdraw, withdrawals_.get()));
  for (const TaskId& id : detached_backends(*worker_, config.self)) tasks_->on_namespace_gone(id);
  for (const TaskId& id : worker_->catalogue().former_backends()) tasks_->on_ended_earlier(id);
  shutdown_ = std::make_unique<ShutdownWatch>(ports_->shutdown, *tasks_, strand_, clock_);
  if (ports_->task_logs == nullptr) return;
  logs_ = std::make_unique<TaskLogs>(*ports_->task_logs, strand_, [this] {
    return ports_->stream_logs(std::bind_front(&SessionClient::send_logs, session_.get()));
  });
}

void Assembly::subscribe_to_assignments() {
  using Change = AssignmentChange;
  using Stage = AssignmentStage;
  AssignmentFeed& feed = worker_->assignments();
  feed.subscribe(Stage::kCache, "offer", [this](const Change& change) {
    if (!change.from_gossip) offered_->follow(change.update, change);
  });
  feed.subscribe(Stage::kKernel, "network-updates", [this](const Change& change) {
    if (updates_) updates_->follow(worker_->catalogue(), change.update);
  });
  feed.subscribe(Stage::kLocalPolicies, "local-policies", [this](const Change& change) {
    if (!change.services.empty() || change.nodes) follow_policies();
  });
  feed.subscribe(Stage::kFloatingIps, "floating-ips", [this](const Change& change) {
    if (change.shared_objects && floating_ips_) floating_ips_->review();
  });
  feed.subscribe(Stage::kBeacons, "beacons",
                 [this](const Change& change) { beacons_->review(change.nodes); });
  feed.subscribe(Stage::kTasks, "tasks", [this](const Change& change) {
    if (!tasks_ || change.from_gossip) return;
    const bool stops = std::ranges::any_of(change.update.tasks, &AssignedTask::stop);
    tasks_->on_assignments(change.update, stops && paths_ ? paths_->distance() : Duration());
  });
}

void Assembly::follow_policies() {
  ports_->follow_policies(&worker_->catalogue(), &worker_->policies());
}

void Assembly::review_lease_trust() {
  worker_->driver().set_trust(lease_trust(participation(), first_authority_, status_.removed()));
  worker_->sites().allow_tunnels(!may_be_clone(participation().standing, first_authority_));
}

Participation Assembly::participation() const {
  const std::optional<ClusterInfo>& cluster = worker_->cluster();
  return {.standing = session_->identity_guard().standing(),
          .refused = status_.refused(),
          .leaving = leaving_,
          .availability = cluster ? std::optional(cluster->node.spec.availability) : std::nullopt,
          .is_shutting_down = std::cref(ports_->shutdown.is_under_way)};
}

// The holder of a floating IP needs the other nodes to keep its ingress endpoint.
bool Assembly::has_workloads() const {
  const auto is_workload = [](const auto& item) { return !item.second.record.is_gate(); };
  return !worker_->catalogue().tasks().empty() || !floating_ips().empty() ||
         std::ranges::any_of(worker_->sandboxes().table().all(Scope::kOverlay), is_workload);
}

std::vector<FloatingIpReport> Assembly::floating_ips() const {
  return floating_ips_ ? floating_ips_->reports() : std::vector<FloatingIpReport>();
}

std::vector<HealthWarning> Assembly::network_warnings() const {
  std::vector<HealthWarning> out;
  for (const std::string& cause : worker_->warnings()) {
    out.push_back({Code::kOverlayNetwork, cause, kAutomaticRetry});
  }
  for (HealthWarning& warning : worker_->site_warnings()) out.push_back(std::move(warning));
  for (const std::string& cause : mesh_.problems()) {
    out.push_back({Code::kRoutingMesh, cause, kAutomaticRetry});
  }
  // With a session, a release is pending only for the moment that its call takes.
  if (worker_->driver().pending_releases() > 0 && !status_.error().message.empty()) {
    out.push_back(
        {Code::kReleasePending,
         "the addresses of detached endpoints will be released when a manager is reachable",
         "check the connection to the managers if this lasts"});
  }
  return out;
}

void Assembly::relocate(const NodeLocation& location, const std::string& hostname) {
  session_->set_hostname(hostname);
  if (tasks_) tasks_->set_hostname(hostname);
  const NodeLocation before = std::exchange(location_, location);
  const gossip::Location gossip_before = gossip_location_of(before);
  const gossip::Location gossip_now = gossip_location_of(location);
  if (gossip_now != gossip_before) worker_->membership().relocate(gossip_now);
  const bool moved = worker_->sites().set_data_path(location.data_path, location.vtep);
  // A promotion registers the control address by itself, when the cluster port is open.
  if (moved || location.alternates != before.alternates ||
      gossip_now.advertise != gossip_before.advertise) {
    session_->set_addresses(location.addresses());
  }
  if (location.source != before.source) session_->reconnect();
  if (session_->reachable()) return;
  std::vector<HostPort> managers = worker_->membership().moved_managers();
  if (location.is_manager) managers.push_back(location.own_manager());
  session_->add_managers(managers);
}

// The caller kills the tasks next, and the leave may then wait long for a manager.
void Assembly::end_tasks() {
  shutdown_.reset();
  tasks_.reset();
  withdrawals_->withdraw_all();
}

void Assembly::leave(std::function<void(Status)> done) {
  leaving_ = true;
  if (floating_ips_) floating_ips_->review();
  mesh_.stop();
  worker_->driver().leave(std::move(done));
}

void Assembly::on_session(bool active, const HostPort& manager, const Error& error) {
  if (search_) search_->on_session(active);
  if (copies_) copies_->on_session(active);
  if (active) {
    status_.on_active();
    worker_->driver().on_session(true);
    review_lease_trust();
    return hooks_.on_registered();
  }
  const auto change = status_.on_lost(manager, error, session_->fence(), clock_.now());
  if (change == SessionStatus::Change::kRemoved) {
    log::warn("session", "this node was removed from the cluster; stopping its tasks manager={}",
              manager.str());
    if (tasks_) tasks_->evict();
  } else if (change == SessionStatus::Change::kRefused) {
    log::error("session",
               "the managers reject this node; containers and networks keep working error={}",
               error.message);
  }
  if (tasks_) tasks_->watch_unknown_tasks(nullptr);
  worker_->driver().on_session(false);
  review_lease_trust();
}

void Assembly::on_standing(const Standing& standing) {
  worker_->membership().allow(standing.may_gossip);
  if (standing.accepted) withdrawals_->confirm();
  review_lease_trust();
  if (tasks_ && !participation().owns_tasks()) tasks_->on_assignments({.complete = true});
  hooks_.on_standing(standing);
}

void Assembly::on_generation(const GenerationFence::Record& record) {
  const Status saved = ports_->save_generation(record);
  if (saved) return;
  log::warn("session", "cannot record the cluster's generation error={}", saved.error().message);
}

void Assembly::on_cluster(ClusterInfo cluster) {
  worker_->on_cluster(cluster);
  ports_->review_watches();
  if (tasks_) tasks_->on_node_status(cluster.node.status);
  hooks_.on_cluster(cluster);
}

void Assembly::on_assignments(const Assignments& assignments, Instant opened) {
  if (assignments.kept_groups.empty()) {
    worker_->assignments().publish(assignments, opened);
  } else {
    worker_->assignments().publish(offered_->with_removals(assignments), opened);
  }
  if (!tasks_ || !assignments.complete) return;
  tasks_->on_session_assigned(opened, session_->heartbeat_period());
  tasks_->watch_unknown_tasks(std::bind_front(&SessionClient::tell_unknown_tasks, session_.get()));
}

dispatch::Holdings Assembly::holdings() const { return holdings_of(*worker_); }

manager::PartList Assembly::assignment_parts() const {
  Catalogue::Content content;
  worker_->policies().add_to(content);
  return offered_->offer(content.identities);
}

void Assembly::on_read_logs(ReadLogs read) {
  if (logs_) logs_->read(std::move(read));
}

}  // namespace shoal::worker
