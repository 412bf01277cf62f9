#include "node/node.h"

#include <algorithm>
#include <filesystem>
#include <future>

#include "api/backend/routes.h"
#include "base/runtime/events.h"
#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "diagnose/observe/agent.h"
#include "diagnose/observe/flows/recorder.h"
#include "diagnose/observe/host.h"
#include "diagnose/routes.h"
#include "manager/security/data_key.h"
#include "model/ingress.h"
#include "model/security/x509.h"
#include "model/wire/common_wire.h"
#include "node/address/host_watch.h"
#include "node/identity/certificate_keeper.h"
#include "node/routes/bugreport.h"
#include "node/routes/migration_route.h"
#include "proto/resources.pb.h"
#include "worker/runtime/containers.h"
#include "worker/tasks/service_volumes.h"
#include "worker/tasks/task_runner.h"

namespace shoal::node {
namespace {

constexpr char kLog[] = "node";

// A node of a cluster has the directory from its first moment. Without it the node still starts,
// because the managers list the leases that it must release.
void warn_if_attachments_lost(const Paths& paths) {
  if (!worker::overlay_files::are_lost(paths.state_dir)) return;
  log::warn(kLog,
            "the overlay endpoint records are missing: this host's overlay endpoints will be "
            "detached and their addresses released, so attach them again path={}",
            worker::overlay_files::endpoints_path(paths.state_dir));
}

diagnose::AgentSettings agent_settings(const Paths& paths, const Config& config) {
  return {.state_dir = paths.state_dir,
          .run_dir = paths.run_dir,
          .containers_dir = paths.containers_dir,
          .resolv_conf = paths.resolv_conf,
          .containerd = paths.containerd,
          .default_containerd = Paths().containerd,
          .ip_forward = config.ip_forward.value_or(true),
          .max_upstreams = kMaxUpstreams};
}

std::optional<diagnose::NodeIdentity> public_identity(const std::optional<Identity>& own) {
  if (!own) return std::nullopt;
  return diagnose::NodeIdentity{.node = own->node,
                                .cluster = own->cluster,
                                .role = own->role,
                                .advertise = own->advertise,
                                .listen = own->listen,
                                .data_path = own->data_path,
                                .data_path_port = own->data_path_port,
                                .gossip_port = own->gossip_port,
                                .certificate = own->certificate,
                                .root_certificate = own->root_certificate};
}

AddressSettings address_settings(const Config& config) {
  return {config.advertise_addr.value_or(""), config.data_path_addr.value_or("")};
}

template <typename Work, typename Done>
std::function<void()> job(Work work, Done done) {
  return [work = std::move(work), done = std::move(done)] { done(work()); };
}

// Whether a node's names are known only from an earlier daemon, because its own daemon is down.
bool awaits_kept_node(const worker::Worker& worker) {
  return std::ranges::any_of(worker.catalogue().nodes(), [&worker](const auto& node) {
    return worker.kept_until(node.first) &&
           !worker.remote_endpoints().hides_endpoints_of(node.first);
  });
}

}  // namespace

Node::Node(Paths paths, Config config, ClientGroup group, Missing missing, Duration shortest_expiry,
           Strand& strand, Clock& clock, Rng& rng)
    : paths_(std::move(paths)),
      config_(std::move(config)),
      group_(std::move(group)),
      missing_(std::move(missing)),
      shortest_expiry_(shortest_expiry),
      description_(diagnose::describe_host(missing_.names)),
      strand_(strand),
      clock_(clock),
      rng_(rng),
      router_(strand, parts_),
      attachments_(strand, clock, parts_),
      host_timer_(strand.make_timer()),
      role_timer_(strand.make_timer()),
      keeper_(make_keeper()),
      lifecycle_("shoal-life") {
  parts_.stopping = stopping_.get_token();
  description_.engine_labels = engine_labels_view_ = config_.labels;
  description_.generic_resources = config_.node_generic_resources;
  parts_.host_gateway_known = [this] { return host_view_->host_gateway_known(); };
  parts_.after_name_files = [this](std::function<void()> done) {
    host_view_->after_name_files(std::move(done));
  };
}

Node::~Node() { stop(); }

Status Node::start_host() {
  host_part_ = SHOAL_TRY(
      HostPart::start(paths_, config_, strand_, clock_, rng_, [this]() -> const worker::Catalogue* {
        return worker_view_ == nullptr ? nullptr : &worker_view_->worker().catalogue();
      }));
  strand_.call([this] {
    host_view_ = host_part_.get();
    local_view_ = &host_part_->networks();
    parts_.local = local_view_;
  });
  return ok_status();
}

// Containers of a daemon that was here before run on, and are found.
void Node::start_containers() {
  std::error_code error;
  const std::string program = std::filesystem::read_symlink("/proc/self/exe", error);
  worker::RuntimePlaces places{
      .socket = paths_.containerd,
      .directory = paths_.containers_dir,
      .run_dir = paths_.run_dir,
      .resolv_conf = paths_.resolv_conf,
      .logger = std::filesystem::path(program).parent_path() / "shoal-log",
      .registries = {config_.insecure_registries, config_.registry_mirrors},
      .share_pipe = [this](const std::string& pipe) { return group_.share_pipe(pipe); },
      .docker_socket = paths_.docker_socket(),
      .defaults = {config_.default_ulimits.value_or(worker::DefaultUlimits()),
                   config_.default_stop_timeout, config_.log_driver.value_or(""),
                   config_.log_opts.value_or(std::map<std::string, std::string>())}};
  places.name_defaults = [this] {
    return strand_.call([this] {
      return host_view_ == nullptr ? worker::NameDefaults() : host_view_->name_defaults();
    });
  };
  containers_ =
      std::make_unique<worker::Containers>(std::move(places), attachments_.for_containers());
  backend_ = std::make_unique<api::Backend>(
      *this, router_, *containers_, api::ExternalContext{strand_, clock_, parts_, paths_.run_dir},
      [this](api::BlockingRoutes& routes, api::BlockingRoutes& diagnoses) {
        const auto parts = [this] {
          return diagnose::RunningParts{public_identity(view_), host_view_, worker_view_,
                                        manager_view_};
        };
        const diagnose::AgentContext context{
            agent_settings(paths_, config_),      strand_,       clock_,        *containers_, parts,
            [this] { return health_warnings(); }, probe_manager, missing_.names};
        diagnose::add_host_check_routes(routes, context);
        diagnose::add_standalone_container_route(routes);
        diagnose::add_port_probe_routes(routes, context);
        diagnose::add_path_routes(routes, context);
        diagnose::add_trace_routes(routes, context);
        diagnose::add_ingress_trace_routes(routes, context);
        flows_ = std::make_unique<diagnose::FlowRecorder>(context);
        strand_.call([this] { flows_->watch(host_view_->sandboxes()); });
        diagnose::add_flow_routes(routes, context, *flows_);
        diagnose::add_metrics_routes(routes, context, *flows_);
        diagnose::add_flows_route(diagnoses);
        add_bugreport_routes(routes, paths_);
        add_migration_route(routes, paths_, config_.dockerd_socket.value_or(""));
        diagnose::add_doctor_route(diagnoses);
        diagnose::add_why_route(diagnoses);
        diagnose::add_overview_route(diagnoses, diagnose::read_hostname);
      });
}

void Node::stop_host() {
  if (!host_part_) return;
  strand_.call([this] {
    host_view_ = nullptr;
    local_view_ = nullptr;
    parts_.local = nullptr;
  });
  host_part_.reset();
}

void Node::configure(const Config& config) {
  later([this, settings = address_settings(config)] { host_watch_->set_settings(settings); });
  later([this, labels = config.labels] {
    description_.engine_labels = labels;
    strand_.call([&] {
      engine_labels_view_ = labels;
      if (worker_view_ != nullptr) worker_view_->session().set_engine_labels(labels);
    });
  });
  strand_.call([&] {
    if (host_view_ != nullptr) host_view_->configure(config);
  });
  events::emit("daemon", "reload", api::describe_runtime(*containers_).engine_id(),
               {{"name", diagnose::read_hostname()}});
}

Status Node::start() {
  host_watch_ = SHOAL_TRY(HostWatch::open());
  host_watch_->set_settings(address_settings(config_));
  SHOAL_TRY(start_host());
  start_containers();
  SHOAL_TRY(start_cluster());
  containers_->start();
  strand_.call([this] {
    host_view_->finish_restoring(
        [this] { return worker_view_ == nullptr || !awaits_kept_node(worker_view_->worker()); });
    watch_host();
  });
  return ok_status();
}

Status Node::start_cluster() {
  SHOAL_TRY(repair_identity(paths_));
  Result<Identity> identity = load_identity(paths_.state_dir);
  if (!identity) {
    if (identity.error().code != ErrorClass::kNotFound) return identity.error();
    if (std::filesystem::exists(paths_.unfinished())) {
      log::warn(kLog, "cleaning up after an interrupted init, join or leave");
    }
    forget_everything();
    // Of a cluster that this host is in no more.
    containers_->crew().post([this] { worker::remove_tasks(*containers_); });
    return ok_status();
  }
  SHOAL_TRY(remove_file(paths_.unfinished()));
  SHOAL_TRY(manager::check_key_matches(identity->certificate, identity->private_key));
  SHOAL_TRY(write_identity_files(paths_.state_dir, *identity));
  warn_if_attachments_lost(paths_);
  *identity = follow_addresses(*identity);
  set_identity(*identity);
  if (identity->role == manager::Role::kManager) SHOAL_TRY(resume_manager_unless_copied(*identity));
  SHOAL_TRY(start_worker(*identity));
  strand_.call([this] { check_role(); });
  schedule_renewal();
  if (std::filesystem::exists(paths_.leaving())) {
    log::warn(kLog, "resuming an interrupted leave node={} cluster={}", identity->node.str(),
              identity->cluster.str());
    leave(true, [](const Result<control::LeaveResponse>& left) {
      if (!left) log::warn(kLog, "cannot leave the cluster error={}", left.error().message);
    });
    return ok_status();
  }
  log::info(kLog, "resumed cluster membership node={} cluster={} role={}", identity->node.str(),
            identity->cluster.str(),
            identity->role == manager::Role::kManager ? "manager" : "worker");
  return ok_status();
}

void Node::stop() {
  if (!stopping_.request_stop()) return;
  join_work_.begin();
  role_work_.begin();
  if (backend_) backend_->stop_diagnostics();
  if (flows_) flows_->stop();
  if (containers_) containers_->stop();
  strand_.call([this] {
    if (host_view_ != nullptr) host_view_->keep_names();
    host_timer_->cancel();
    role_timer_->cancel();
  });
  // Lets it end what it is in: a half-made init must be undone by itself.
  std::promise<void> drained;
  lifecycle_.post([&drained] { drained.set_value(); });
  drained.get_future().wait();
  keeper_->join();
  stop_worker();
  stop_manager();
  stop_host();
}

Status Node::require_running() const { return parts_.require_running(); }

void Node::later(std::function<void()> work) {
  lifecycle_.post([this, work = std::move(work)] {
    if (!stopping_.stop_requested()) work();
  });
}

void Node::init(control::InitRequest request, Done<control::InitResponse> done) {
  if (request.force_new_cluster()) role_work_.begin();
  lifecycle_.post(job(
      [this, request = std::move(request)] {
        if (request.force_new_cluster()) role_work_.end();
        return do_init(request);
      },
      std::move(done)));
}

void Node::join(control::JoinRequest request, Done<control::JoinResponse> done) {
  lifecycle_.post(
      job([this, request = std::move(request)] { return do_join(request); }, std::move(done)));
}

void Node::leave(bool force, Done<control::LeaveResponse> done) {
  if (force) {
    join_work_.begin();
    role_work_.begin();
  }
  lifecycle_.post(job(
      [this, force]() -> Result<control::LeaveResponse> {
        if (force) {
          join_work_.end();
          role_work_.end();
        }
        const bool undone = force && std::exchange(join_interrupted_, false) && !identity_;
        if (!undone) SHOAL_TRY(do_leave(force));
        return control::LeaveResponse();
      },
      std::move(done)));
}

Status Node::require_inactive() const {
  SHOAL_TRY(require_running());
  if (!identity_) return ok_status();
  return conflict("this node is already part of a cluster: use `shoal leave` first");
}

void Node::set_identity(std::optional<Identity> identity) {
  identity_ = identity;
  strand_.call([&] { parts_.in_cluster = (view_ = identity).has_value(); });
}

Status Node::start_worker(const Identity& identity) {
  strand_.call([&] { wanted_role_ = identity.role; });  // until the managers say otherwise
  description_.hostname = diagnose::read_hostname();
  const Underlay underlay = underlay_of(identity, host_watch_->network(identity));
  worker_part_ = SHOAL_TRY(WorkerPart::start(
      identity, underlay, paths_, config_, description_, strand_, clock_, rng_, *host_part_,
      *containers_,
      {[this](const worker::ClusterInfo& cluster) { on_cluster(cluster); },
       [this](const worker::Standing& now) { later([this, now] { follow_standing(now); }); },
       [this] { return health_warnings(); }, [this] { return own_manager(); }}));
  strand_.call([this] {
    worker_view_ = worker_part_.get();
    worker_part_->session().serve_calls(*backend_);
    parts_.worker = &worker_part_->worker();
    parts_.service_volumes = std::make_shared<worker::ServiceVolumes>(
        *containers_, worker_part_->session(), strand_, clock_);
    life_signs_.set_worker(&worker_part_->worker());
    flows_->watch(worker_part_->worker());
    if (removal_pending_) on_manager_removed();
  });
  return ok_status();
}

void Node::stop_worker() {
  if (!worker_part_) return;
  strand_.call([this] {
    worker_view_ = nullptr;
    parts_.worker = nullptr;
    parts_.service_volumes.reset();
    life_signs_.set_worker(nullptr);
  });
  worker_part_.reset();
}

Status Node::open_manager(const Identity& identity, const std::string& unlock_key) {
  manager_part_ = SHOAL_TRY(
      ManagerPart::open(identity, paths_, unlock_key, life_signs_, strand_, clock_, rng_));
  strand_.call([this] {
    manager_view_ = &manager_part_->manager();
    manager_part_view_ = manager_part_.get();
    parts_.manager = &manager_view_->local_cluster();
    parts_.registry_credentials =
        std::bind_front(&manager::Manager::registry_credentials, manager_view_);
    manager_view_->on_removed([this] { on_manager_removed(); });
  });
  return ok_status();
}

void Node::stop_manager() {
  if (!manager_part_) return;
  strand_.call([this] {
    manager_view_ = nullptr;
    manager_part_view_ = nullptr;
    parts_.manager = nullptr;
  });
  manager_part_.reset();
}

void Node::forget_everything() {
  stop_worker();
  stop_manager();
  set_locked(false);
  const Status noted = write_file_atomic(paths_.unfinished(), "");
  if (!noted)
    log::error(kLog, "cannot record the start of the cleanup error={}", noted.error().message);
  remove_identity(paths_.state_dir);
  clear_host(paths_,
             *host_part_);  // also what a leave that was killed left; it reads the attachments
  worker::StateDirectory::remove(paths_.state_dir);
  const Status forgotten = manager::Manager::forget(paths_.manager_dir());
  if (!forgotten)
    log::error(kLog, "cannot remove the manager's state error={}", forgotten.error().message);
  for (const std::string& marker : {paths_.generation(), paths_.leaving(), paths_.unfinished()}) {
    const Status finished = remove_file(marker);
    if (!finished)
      log::error(kLog, "cannot record the end of the cleanup error={}", finished.error().message);
  }
  set_identity(std::nullopt);
  host_watch_->reset();
  manager_move_.unlock_key.reset();
  manager_move_.health.clear();
  manager_held_ = false;
  strand_.call([this] {
    raft_join_pending_ = removal_pending_ = false;
    role_error_.clear();
  });
}

Status Node::do_leave(bool force) {
  SHOAL_TRY(require_running());
  if (!identity_) {
    return conflict(
        "this node is not part of a cluster, so there is nothing to leave: use `shoal init` to "
        "create a cluster or `shoal join` to join one");
  }
  const bool is_manager = identity_->role == manager::Role::kManager;
  if (is_manager && !force) {
    return conflict(
        "this node is a manager: demote it first (`shoal node demote self`), or use --force, which "
        "may leave the cluster without a quorum");
  }
  // Tasks are rescheduled, and the ingress endpoint is the node's own, so neither counts.
  const std::string ingress = manager::ingress_endpoint_name(identity_->node);
  const auto endpoints = strand_.call([this, &ingress] {
    const std::vector<manager::Endpoint> all = worker_part_->worker().endpoints();
    return std::count_if(all.begin(), all.end(), [&](const manager::Endpoint& endpoint) {
      return endpoint.task_id.empty() && endpoint.spec.name != ingress;
    });
  });
  if (endpoints > 0 && !force) {
    return conflict(std::to_string(endpoints) +
                    " endpoints are attached on this node: detach them first, or use --force");
  }
  strand_.call([this] {
    role_timer_->cancel();
    role_pending_ = false;
  });
  const Status noted = write_file_atomic(paths_.leaving(), "");
  if (!noted) {  // a full disk keeps nobody here
    log::warn(kLog, "cannot record the start of the leave error={}", noted.error().message);
  }
  worker_part_->end_tasks();
  worker::remove_tasks(*containers_);
  leave_worker();
  bool only_copy = manager::Manager::has_state(paths_.manager_dir());
  if (manager_part_ && only_copy) {
    const Status raft = manager_part_->leave(kRaftLeaveTimeout, stopping_.get_token());
    only_copy = !raft;
    if (!raft)
      log::warn(kLog, "left without confirmation from the other managers error={}",
                raft.error().message);
  }
  if (stopping_.stop_requested()) {
    return unavailable(
        "shoald is stopping: the node will finish leaving the cluster when shoald starts again");
  }
  if (only_copy) {
    stop_manager();
    const auto kept = manager::Manager::set_aside(paths_.manager_dir(), manager::Superseded::kLeft,
                                                  clock_.wall());
    if (!kept)
      log::warn(kLog, "leaving without a copy of the state error={}", kept.error().message);
  }
  const std::string cluster = identity_->cluster.str();
  forget_everything();
  log::info(kLog, "left the cluster cluster={}", cluster);
  return ok_status();
}

void Node::leave_worker() {
  auto answer = std::make_shared<std::promise<std::optional<Status>>>();
  std::future<std::optional<Status>> left = answer->get_future();
  // Whoever is first: the worker, or the end of the daemon.
  const auto once = std::make_shared<std::once_flag>();
  const auto settle = [answer, once](std::optional<Status> status) {
    std::call_once(*once, [&] { answer->set_value(std::move(status)); });
  };
  const std::stop_callback end(stopping_.get_token(), [settle] { settle(std::nullopt); });
  strand_.post([this, settle] { worker_part_->leave(settle); });
  if (left.wait_for(kLeaveTimeout) != std::future_status::ready) {
    log::warn(kLog, "timed out detaching endpoints; removing the remaining kernel state");
  } else if (const auto status = left.get(); status && !status->ok()) {
    log::error(kLog, "cannot remove overlay state from the kernel error={}",
               status->error().message);
  }
}

}  // namespace shoal::node
