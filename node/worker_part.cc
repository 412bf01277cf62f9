#include "node/worker_part.h"

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "containers/engine/containers.h"
#include "containers/host/host_shutdown.h"
#include "diagnose/observe/host.h"
#include "gossip/driver/sockets.h"
#include "node/identity/host_record.h"
#include "node/identity/live_files.h"
#include "node/identity/tunnel_key.h"
#include "node/streams/log_streams.h"
#include "node/streams/stream_hub.h"
#include "worker/assembly/path_monitor.h"
#include "worker/overlay/paths/probe_sockets.h"

namespace shoal::node {

WorkerPart::WorkerPart(const Environment& environment)
    : env_(environment), assembly_(env_.strand, env_.clock, env_.rng) {}

Result<std::unique_ptr<WorkerPart>> WorkerPart::start(const Environment& environment,
                                                      const Identity& identity,
                                                      const Underlay& underlay,
                                                      manager::NodeDescription description,
                                                      worker::AssemblyHooks hooks) {
  const Paths& paths = environment.paths;
  SHOAL_TRY(worker::overlay_files::prepare(paths.state_dir));
  worker::StateDirectory::Loaded loaded = SHOAL_TRY(worker::StateDirectory::load(paths.state_dir));
  std::unique_ptr<WorkerPart> part(new WorkerPart(environment));
  const crypto::SecretKey secret =
      SHOAL_TRY(load_or_make_tunnel_key(paths.state_dir, environment.rng));
  worker::AssemblyConfig config{.self = identity.node,
                                .cluster = identity.cluster,
                                .location = location_of(identity, underlay),
                                .description = std::move(description),
                                .tunnel_secret = secret,
                                .claims_dir = paths.run_dir + "/floating",
                                .managers = identity.managers,
                                .records = std::move(loaded.state),
                                .cache = std::move(loaded.cluster)};
  if (const auto seconds = environment.config.detection_time) {
    config.detection_time = std::chrono::seconds(*seconds);
  }
  const auto probe_sockets = SHOAL_TRY(worker::ProbeSockets::create());
  SHOAL_TRY(part->start_overlays(config, probe_sockets));
  SHOAL_TRY(part->start_load_balancers());

  config.description.host_routes = SHOAL_TRY(worker::HostRouteWatch::read());
  describe_certificate(identity, config.description);
  if (const auto text = read_file(paths.generation())) {
    config.generation = worker::decode_generation(*text);
  }
  config.origin = read_state_origin(paths.state_dir, environment.clock.wall());
  SHOAL_TRY(environment.strand.call([&] {
    part->disk_ = std::make_unique<worker::StateDirectory>(paths.state_dir, environment.strand);
    worker::AssemblyPorts ports = part->make_ports();
    ports.path_probes = probe_sockets;
    ports.start_watches = std::bind_front(&WorkerPart::start_watches, part.get(), identity,
                                          config.description.host_routes);
    return part->assembly_.start(std::move(config), std::move(ports),
                                 part->with_waits(std::move(hooks)));
  }));
  return part;
}

WorkerPart::~WorkerPart() {
  env_.strand.call([this] {
    if (assembly_.running()) env_.host.networks().watch_ranges({});
    assembly_.stop();
    disk_.reset();
  });
  ingress_.reset();
  kernel_.reset();
  balance_.reset();
  // The work that these three posted until their end refers to this object.
  env_.strand.call([] {});
}

template <typename Handler>
auto WorkerPart::on_strand(Handler handler) {
  return [this, handler = std::move(handler)](auto... values) {
    env_.strand.post([this, handler, ... values = std::move(values)]() mutable {
      if (assembly_.running()) handler(std::move(values)...);
    });
  };
}

worker::KernelCallbacks WorkerPart::kernel_callbacks() {
  return worker::kernel_callbacks(
      assembly_, [this](std::function<void()> work) { env_.strand.post(std::move(work)); });
}

Status WorkerPart::start_overlays(const worker::AssemblyConfig& config,
                                  std::shared_ptr<worker::ProbeSockets> probe_sockets) {
  worker::DataPlaneOptions options = kernel_callbacks().overlays;
  options.tunnel_secret = config.tunnel_secret;
  options.cluster_id = config.cluster.str();
  options.process = &env_.host.process();
  options.fast_path = env_.config.overlay_fast_path.value_or(false);
  if (const auto seconds = env_.config.encryption_rekey) {
    options.tunnel_rekey = std::chrono::seconds(*seconds);
  }
  options.run_dir = env_.paths.run_dir;
  options.probe_sockets = std::move(probe_sockets);
  options.dns_needed_elsewhere = std::bind_front(&HostPart::dns_needed, &env_.host);
  auto data_plane = SHOAL_TRY(worker::DataPlane::start(std::move(options)));
  data_plane_ = data_plane.get();
  kernel_ = std::make_unique<worker::KernelAdapter>(std::move(data_plane), env_.strand);
  return ok_status();
}

Status WorkerPart::start_load_balancers() {
  worker::KernelCallbacks callbacks = kernel_callbacks();
  balance_ = std::make_unique<worker::BalanceAdapter>(
      SHOAL_TRY(worker::Balancer::start(std::move(callbacks.vips))), env_.strand);
  callbacks.mesh.run_dir = env_.paths.run_dir;
  ingress_ = SHOAL_TRY(worker::IngressPlane::start(std::move(callbacks.mesh)));
  return ok_status();
}

worker::AssemblyPorts WorkerPart::make_ports() {
  const Paths& paths = env_.paths;
  HostPart& host = env_.host;
  worker::AssemblyPorts ports{*kernel_, host.sandboxes(), host.networks().gwbridge(), *balance_,
                              *disk_};
  ports.set_ingress = [this](worker::IngressState state,
                             std::function<void(worker::IngressPass)> done) {
    ingress_->set_state(std::move(state), on_strand(std::move(done)));
  };
  ports.save_generation = [path =
                               paths.generation()](const worker::GenerationFence::Record& record) {
    return write_file_atomic(path, worker::encode_generation(record), 0600, Outlives::kProcess);
  };
  ports.connect = worker::grpc_channels(live_identity_files());
  ports.source_towards = diagnose::address_towards;
  const gossip::TcpGuest streams{static_cast<uint8_t>(kNodeStreamPreface.front()),
                                 std::bind_front(&StreamHub::take, &env_.streams)};
  ports.open_gossip =
      std::bind_front(gossip::open_sockets, std::ref(env_.strand), std::ref(env_.clock), streams);
  ports.connect_presence = worker::dataplane::presence_of(host.process());
  ports.make_runtime = [this] {
    return worker::make_task_runtime(env_.containers, env_.image_supply);
  };
  ports.make_host_probes = [&paths] {
    return worker::make_host_probes(paths.containerd, {paths.state_dir, paths.containers_dir});
  };
  const worker::HostShutdown shutdown(paths.run_dir);
  ports.shutdown = {.is_under_way = [shutdown] { return shutdown.is_under_way(); },
                    .is_drained = [shutdown] { return shutdown.is_drained(); },
                    .set_drained = [shutdown] { return shutdown.set_drained(); }};
  ports.floating_ips = &host.process();
  ports.task_logs = &env_.containers;
  ports.list_copies = [&runtime = env_.containers](const auto& done) {
    runtime.crew().post([&runtime, done] { done(runtime.volumes().copies().list()); });
  };
  ports.stream_logs = std::bind_front(&LogStreams::wrap, &env_.log_streams);
  ports.follow_policies = std::bind_front(&worker::LocalNetworks::follow_cluster, &host.networks());
  ports.review_watches = [this] {
    if (addresses_) addresses_->review();
  };
  ports.stop_watches = [this] {
    addresses_.reset();
    routes_.reset();
  };
  return ports;
}

Status WorkerPart::start_watches(const Identity& identity, std::vector<Prefix> routes) {
  routes_ = SHOAL_TRY(worker::HostRouteWatch::start(
      env_.strand, env_.clock, std::move(routes),
      [this](std::vector<Prefix> now) { session().set_host_routes(std::move(now)); }));
  const auto report = [this] { session().set_local_ranges(env_.host.networks().ranges()); };
  env_.host.networks().watch_ranges(report);
  report();
  addresses_ = std::make_unique<AddressKeeper>(identity, env_.paths.known_addresses(), session(),
                                               worker(), env_.strand, env_.clock);
  return ok_status();
}

worker::AssemblyHooks WorkerPart::with_waits(worker::AssemblyHooks hooks) {
  hooks.on_registered = [this, inner = hooks.on_registered] {
    inner();
    const std::lock_guard lock(mutex_);
    registered_ = true;
    registered_changed_.notify_all();
  };
  hooks.on_cluster = [this, inner = hooks.on_cluster](const worker::ClusterInfo& cluster) {
    inner(cluster);
    if (cluster.checking_nat) return;
    const std::lock_guard lock(mutex_);
    nat_checked_ = true;
    nat_address_ = cluster.node.addresses.nat_address;
    registered_changed_.notify_all();
  };
  return hooks;
}

worker::PathSnapshot WorkerPart::path_checks() const {
  const worker::PathMonitor* const paths = assembly_.paths();
  return paths != nullptr ? paths->snapshot() : worker::PathSnapshot();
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
