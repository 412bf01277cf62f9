#include "node/node.h"

#include <algorithm>
#include <filesystem>
#include <future>

#include "api/backend/routes.h"
#include "api/backend/service_lookup.h"
#include "base/runtime/allocation_cache.h"
#include "base/runtime/events.h"
#include "containers/engine/containers.h"
#include "containers/host/runtimes.h"
#include "diagnose/observe/agent.h"
#include "diagnose/observe/dropped_frames.h"
#include "diagnose/observe/host.h"
#include "diagnose/routes.h"
#include "manager/security/data_key.h"
#include "node/config/oci_runtimes.h"
#include "node/identity/renewal.h"
#include "node/images/supply_ports.h"
#include "node/requests/requests.h"
#include "node/routes/bugreport.h"
#include "node/routes/create_network_route.h"
#include "node/routes/migration_route.h"
#include "node/routes/role_routes.h"
#include "node/routes/storage_routes.h"
#include "node/status/status.h"
#include "node/streams/wiring.h"
#include "proto/resources.pb.h"
#include "worker/kernel/guard.h"
#include "worker/sandbox/naming/container_name_files.h"

namespace shoal::node {
namespace {

// The kernel sends no notification for a new hostname, so the node polls.
constexpr Duration kHostPoll = std::chrono::seconds(1);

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
  return {config.advertise_addr.value_or(""), config.data_path_addr.value_or(""),
          config.public_addr.value_or("")};
}

template <typename Response>
Result<Response> empty_response(const Status& status) {
  if (!status) return status.error();
  return Response();
}

}  // namespace

Node::Node(Paths paths, Config config, ClientGroup group, MissingFeatures missing,
           Duration shortest_cert_expiry, Strand& strand, Clock& clock, Rng& rng)
    : group_(std::move(group)), context_{std::move(paths),
                                         std::move(config),
                                         std::move(missing),
                                         shortest_cert_expiry,
                                         strand,
                                         clock,
                                         rng} {
  Context& c = context_;
  c.description = diagnose::describe_host(c.missing.names);
  c.description.engine_labels = c.config.labels;
  c.description.generic_resources = c.config.node_generic_resources;
  c.description.runtimes = worker::usable_runtimes(c.config.runtimes, c.paths.containerd);
  make_streams(c);
  c.keeper = make_certificate_keeper(c);
  c.parts.stopping = c.stopping.get_token();
  c.parts.host_gateway_known = [&c] { return c.host->host_gateway_known(); };
  c.parts.after_name_files = [&c](std::function<void()> done) {
    c.host->after_name_files(std::move(done));
  };
}

Node::~Node() { stop(); }

Status Node::start() {
  Context& c = context_;
  c.host_watch = SHOAL_TRY(HostWatch::open());
  c.host_watch->set_settings(address_settings(c.config));
  SHOAL_TRY(start_host());
  start_containers();
  const std::vector<worker::StoredLease> leases = SHOAL_TRY(c.exposed->restore());
  c.on_strand([&] {
    for (const worker::StoredLease& lease : leases) c.host->sandboxes().leases().adopt(lease);
  });
  // The parts queue work as soon as they run, and that work must wait until the start has ended.
  const auto started = std::make_shared<std::promise<Status>>();
  c.lifecycle.post([&c, started] {
    use_allocation_cache();  // A manager loads its whole state here.
    started->set_value(c.member.start());
    use_allocation_cache(false);
  });
  SHOAL_TRY(started->get_future().get());
  c.containers->start();
  c.on_strand([&] {
    c.host->finish_restoring([&c] { return c.worker ? &c.worker->worker() : nullptr; });
    if (!c.parts.in_cluster) c.exposed->remove_all();
    c.exposed->start();
    schedule_tick();
  });
  return ok_status();
}

Status Node::start_host() {
  Context& c = context_;
  const auto catalogue = [&c] { return c.worker ? &c.worker->worker().catalogue() : nullptr; };
  std::unique_ptr<HostPart> started =
      SHOAL_TRY(HostPart::start(c.paths, c.config, c.strand, c.clock, c.rng, catalogue));
  c.on_strand([&] {
    c.host = std::move(started);
    c.parts.local = &c.host->networks();
  });
  return ok_status();
}

// load_config() has checked that the runtime is installed, but it does not know containerd's
// socket.
std::string Node::choose_default_runtime() {
  const Config& config = context_.config;
  std::string name = config.default_runtime.value_or("");
  const Result<worker::OciRuntime> runtime = worker::find_runtime(config.runtimes, name);
  if (!runtime || !config.default_runtime_is_optional) return name;
  const Status suits = worker::check_cgroups_suit(*runtime, context_.paths.containerd);
  if (suits) return name;
  runtime_warning_.raise({Code::kSettingIgnored,
                          "daemon.json: " + ignored_default_runtime(suits.error().message),
                          "remove the key, or boot the host with cgroups v2"});
  return "";
}

// The containers of an earlier daemon keep running, and are adopted.
void Node::start_containers() {
  Context& c = context_;
  std::error_code error;
  const std::filesystem::path program = std::filesystem::read_symlink("/proc/self/exe", error);
  worker::RuntimePlaces places{
      .socket = c.paths.containerd,
      .directory = c.paths.containers_dir,
      .run_dir = c.paths.run_dir,
      .logger = program.parent_path() / "shoal-log",
      .registries = {c.config.insecure_registries, c.config.registry_mirrors},
      .share_pipe = [this](const std::string& pipe) { return group_.share_pipe(pipe); },
      .docker_socket = c.paths.docker_socket(),
      .defaults = {c.config.default_ulimits.value_or(worker::DefaultUlimits()),
                   c.config.default_stop_timeout, c.config.log_driver.value_or(""),
                   c.config.log_opts.value_or(std::map<std::string, std::string>())}};
  places.runtimes = c.config.runtimes;
  places.defaults.no_new_privileges = c.config.no_new_privileges.value_or(false);
  places.defaults.runtime = choose_default_runtime();
  const auto name_defaults = [&c] {
    return c.strand.call(
        [&c] { return c.host ? c.host->name_defaults() : worker::NameDefaults(); });
  };
  const worker::ContainerNameFiles names{c.paths.resolv_conf, name_defaults};
  worker::ContainerNetworks networks = c.attachments.for_containers();
  networks.create_name_files = std::bind_front(&worker::ContainerNameFiles::create, names);
  networks.renew_name_files = std::bind_front(&worker::ContainerNameFiles::renew, names);
  networks.provide_gateway = [&c] {
    constexpr std::chrono::seconds kMaxWait{2};
    const auto kept = std::make_shared<std::promise<void>>();
    const std::future<void> done = kept->get_future();
    c.strand.post([&c, kept] {
      if (c.host) c.host->networks().keep_default_bridge([kept] { kept->set_value(); });
    });
    done.wait_for(kMaxWait);
  };
  c.containers =
      std::make_unique<worker::Containers>(std::move(places), std::move(networks),
                                           api::make_service_lookup(c.strand, c.parts, c.router));
  c.image_supply =
      std::make_unique<worker::ImageSupply>(c.containers->images(), make_supply_ports(c));
  c.image_keeper = std::make_unique<worker::ImageKeeper>(*c.image_supply, *c.containers);
  api::ExternalContext external{c.strand, c.clock, c.parts, c.paths.run_dir};
  c.gateways = std::make_unique<api::OverlayGateways>(external, c.attachments.for_containers());
  external.gateways = c.gateways.get();
  c.exposed = std::make_unique<ExposedNetworks>(c.paths, *c.gateways);
  c.backend =
      std::make_unique<api::Backend>(*this, c.router, *c.containers, *c.image_supply, *c.streams,
                                     external, std::bind_front(&Node::add_routes, this));
}

void Node::add_routes(api::BlockingRoutes& routes, api::BlockingRoutes& diagnoses) {
  Context& c = context_;
  const auto parts = [&c] {
    return diagnose::RunningParts{public_identity(c.member.identity()), c.host.get(),
                                  c.worker.get(), c.manager ? &c.manager->manager() : nullptr};
  };
  const auto warnings = [&c] { return health_warnings(c); };
  const diagnose::AgentContext agent{agent_settings(c.paths, c.config),
                                     c.strand,
                                     c.clock,
                                     *c.containers,
                                     parts,
                                     warnings,
                                     probe_manager,
                                     c.missing.names};
  diagnose::add_host_check_routes(routes, agent);
  diagnose::add_standalone_container_route(routes);
  diagnose::add_port_probe_routes(routes, agent);
  diagnose::add_path_routes(routes, agent);
  diagnose::add_trace_routes(routes, agent);
  diagnose::add_workload_routes(routes, agent);
  diagnose::add_ingress_trace_routes(routes, agent);
  c.flows = std::make_unique<diagnose::FlowRecorder>(agent);
  c.on_strand([&c] { c.flows->watch(c.host->sandboxes()); });
  diagnose::add_flow_routes(routes, agent, *c.flows);
  diagnose::add_metrics_routes(routes, agent, *c.flows);
  diagnose::add_flows_route(diagnoses);
  c.exposed->add_routes(routes.routes());
  add_bugreport_routes(routes, c.paths);
  add_create_network_route(routes, c.router);
  add_migration_route(routes, c.paths, c.config.dockerd_socket.value_or(""));
  add_storage_routes(routes, *c.containers, *c.image_supply, *c.streams, c.paths.move_fence());
  add_role_routes(diagnoses, c);
  diagnose::add_doctor_route(diagnoses);
  diagnose::add_why_route(diagnoses);
  diagnose::add_overview_route(diagnoses, diagnose::read_hostname);
}

void Node::schedule_tick() {
  context_.host_timer->wake_at(context_.clock.now() + kHostPoll, [this] {
    context_.queue([this] {
      context_.description.hostname = diagnose::read_hostname();
      context_.member.tick();
      const bool has_containers = context_.containers->has_running_with_network();
      context_.on_strand([&] {
        if (has_containers && context_.host) context_.host->networks().keep_default_bridge([] {});
        if (!context_.stopping.stop_requested()) schedule_tick();
      });
    });
  });
}

void Node::stop() {
  Context& c = context_;
  if (!c.stopping.request_stop()) return;
  c.join_work.begin();
  c.role_work.begin();
  if (c.backend) c.backend->stop_diagnostics();
  c.streams->join();
  c.log_streams->join();
  if (c.exposed) c.exposed->stop();
  if (c.flows) c.flows->stop();
  if (c.containers) c.containers->stop();
  c.on_strand([&c] {
    if (c.host) c.host->keep_names();
    c.host_timer->cancel();
    c.role_timer->cancel();
  });
  // The current operation must end first, so that it can undo what it has begun.
  std::promise<void> drained;
  c.lifecycle.post([&] {
    c.member.rejoin().review();
    drained.set_value();
  });
  drained.get_future().wait();
  c.keeper->join();
  if (c.image_keeper) c.image_keeper->join();
  c.worker_steps->stop();
  c.manager_steps->close();
  std::unique_ptr<HostPart> stopped;  // Its destructor blocks, so it must not run on the strand.
  c.on_strand([&] {
    stopped = std::move(c.host);
    c.parts.local = nullptr;
  });
}

void Node::configure(const Config& config) {
  Context& c = context_;
  c.queue([&c, settings = address_settings(config), labels = config.labels] {
    c.host_watch->set_settings(settings);
    c.on_strand([&] {
      c.description.engine_labels = labels;
      if (c.worker) c.worker->session().set_engine_labels(labels);
    });
  });
  c.on_strand([&] {
    if (c.host) c.host->configure(config);
  });
  events::emit("daemon", "reload", api::describe_runtime(*c.containers).engine_id(),
               {{"name", diagnose::read_hostname()}});
}

std::string Node::summary() {
  return context_.strand.call([this] { return status_line(context_); });
}

void Node::init(control::InitRequest request, api::Done<control::InitResponse> done) {
  std::vector<Interruption*> canceled;
  if (request.force_new_cluster()) canceled = {&context_.role_work};
  context_.preempt(canceled, [this, request = std::move(request), done = std::move(done)] {
    done(serve_init(context_, request));
  });
}

void Node::join(control::JoinRequest request, api::Done<control::JoinResponse> done) {
  context_.lifecycle.post([this, request = std::move(request), done = std::move(done)] {
    serve_join(context_, request, done);
  });
}

void Node::leave(bool force, api::Done<control::LeaveResponse> done) {
  context_.daemon_steps->queue_leave(force, [this, done = std::move(done)](const Status& left) {
    context_.exposed->after([done, left] { done(empty_response<control::LeaveResponse>(left)); });
  });
}

void Node::restore(const control::RestoreChunk& backup, api::Done<control::RestoreResponse> done) {
  context_.preempt({&context_.role_work}, [this, &backup, done = std::move(done)] {
    done(serve_restore(context_, backup));
  });
}

void Node::unlock(std::string key, api::Done<control::UnlockResponse> done) {
  context_.lifecycle.post([this, key = std::move(key), done = std::move(done)] {
    const Status unlocked = context_.member.unlock(manager::parse_unlock_key(key));
    done(empty_response<control::UnlockResponse>(unlocked));
  });
}

void Node::backup(api::Done<control::BackupChunk> done) {
  context_.strand.post([this, done = std::move(done)] { serve_backup(context_, done); });
}

void Node::status(api::Done<control::StatusResponse> done) {
  context_.strand.post([this, done = std::move(done), drops = worker::read_guard_drops()] {
    if (const Status running = context_.parts.require_running(); !running)
      return done(running.error());
    control::StatusResponse out = describe_status(context_);
    if (context_.host) {
      for (const auto& [name, value] :
           diagnose::status_counters(diagnose::name_dropped_frames(drops, *context_.host))) {
        (*out.mutable_counters())[name] = value;
      }
    }
    done(std::move(out));
  });
}

}  // namespace shoal::node
