#include "node/host_part.h"

#include <net/if.h>

#include <algorithm>
#include <filesystem>
#include <future>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/types/check.h"
#include "containers/engine/leftovers.h"
#include "diagnose/observe/live_swarm.h"
#include "node/config/default_bridge.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/ipv6_support.h"
#include "worker/assembly/worker.h"
#include "worker/host/local/host_bridge_spec.h"
#include "worker/host/local/needed_addresses.h"
#include "worker/host/local/predefined.h"
#include "worker/sandbox/external/mount_watch.h"

namespace shoal::node {
namespace {

// A pass of the kernel or two.
constexpr std::chrono::seconds kCloseTime{10};
// The managers learn of a new name server within this time.
constexpr std::chrono::seconds kNameServerCheck{5};

std::vector<Prefix> subnets_of(const worker::Catalogue* catalogue) {
  std::vector<Prefix> out;
  if (catalogue == nullptr) return out;
  for (const auto& [id, network] : catalogue->networks()) {
    for (const manager::Subnet& subnet : network->subnets) out.push_back(subnet.prefix);
  }
  return out;
}

bool has_network(const worker::Catalogue* catalogue, std::string_view name) {
  if (catalogue == nullptr) return false;
  const auto& networks = catalogue->networks();
  return std::any_of(networks.begin(), networks.end(),
                     [&](const auto& item) { return item.second->spec.name == name; });
}

std::optional<manager::Network> find_in_cluster(const worker::Catalogue* catalogue,
                                                const std::string& reference) {
  if (catalogue == nullptr) return std::nullopt;
  Result<manager::Network> found = catalogue->find_network(reference);
  return found ? std::optional(std::move(*found)) : std::nullopt;
}

Duration hold_of(const Config& config) {
  if (!config.data_plane_hold) return worker::dataplane::kDefaultHold;
  return std::chrono::seconds(*config.data_plane_hold);
}

std::string data_plane_program() {
  std::error_code error;
  return std::filesystem::read_symlink("/proc/self/exe", error).parent_path() / "shoal-dataplane";
}

}  // namespace

Result<std::unique_ptr<HostPart>> HostPart::start(const Paths& paths, const Config& config,
                                                  Strand& strand, Clock& clock, Rng& rng,
                                                  CatalogueView catalogue) {
  std::error_code error;
  const bool has_state = std::filesystem::exists(paths.state_dir + "/local_endpoints", error);
  auto port_filter = SHOAL_TRY(worker::PortFilter::start(paths.state_dir, has_state));
  SHOAL_TRY(worker::LocalDirectory::prepare(paths.state_dir));
  const worker::LocalDirectory::Loaded loaded =
      SHOAL_TRY(worker::LocalDirectory::load(paths.state_dir));
  // An unused default bridge of the previous daemon must not make the new one avoid its subnet.
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open_here());
  const std::vector<Prefix> routes =
      SHOAL_TRY(vxlan::dump_destinations(socket, worker::kDefaultBridgeInterface));
  std::unique_ptr<HostPart> part(new HostPart(strand, clock, paths.resolv_conf));
  HostPart* const raw = part.get();
  part->port_filter_ = std::move(port_filter);
  part->beside_swarm_ = diagnose::has_hosted_swarm(paths.state_dir, 0);
  const auto before_replacing = [&] {
    part->interim_beacons_ = InterimBeacons::start(paths.state_dir, hold_of(config), clock);
  };
  part->process_ = SHOAL_TRY(worker::dataplane::Supervisor::start(
      {paths.run_dir, data_plane_program(), hold_of(config), before_replacing}));
  strand.call([&] {
    part->dns_ =
        std::make_unique<worker::dataplane::ResolverClient>(*part->process_, strand, clock);
    part->dns_->keep_former_names(paths.state_dir + "/project-names");
    part->interim_timer_ = strand.make_timer();
    part->ranges_timer_ = strand.make_timer();
  });
  part->name_files_ = std::make_unique<worker::NameFileStore>(
      worker::NameFileStore::Places{.run_dir = paths.run_dir, .resolv_conf = paths.resolv_conf});
  part->resolvers_ =
      std::make_unique<worker::ResolversAdapter>(*part->dns_, *part->name_files_, strand);
  const auto post = [&strand](std::function<void()> work) { strand.post(std::move(work)); };
  const auto make_timer = [&strand] { return strand.make_timer(); };
  part->sandboxes_ = std::make_unique<worker::Sandboxes>(
      worker::Sandboxes::Ports{*part->resolvers_, clock, rng, post, make_timer,
                               std::make_shared<worker::MountWatch>(strand)});
  if (worker::has_containers(paths.containers_dir)) part->sandboxes_->leases().await_containers();

  worker::HostPlaneOptions options;
  options.run_dir = paths.run_dir;
  options.may_forward = config.ip_forward.value_or(true);
  options.accepted = config.bridge_accept_fwmark;
  options.on_endpoint_gone = [raw, &strand](const EndpointId& id, const std::string& reason) {
    strand.post([raw, id, reason] {
      if (raw->networks_) raw->networks_->on_endpoint_gone(id, reason);
    });
  };
  options.on_endpoint_departed = [raw, &strand](const EndpointId& id) {
    strand.post([raw, id] {
      if (raw->networks_) raw->networks_->on_endpoint_departed(id);
    });
  };
  options.on_problems = [raw, &strand](std::vector<std::string> problems) {
    strand.post([raw, problems = std::move(problems)]() mutable {
      if (raw->networks_) raw->networks_->on_kernel_problems(std::move(problems));
    });
  };
  options.dns_needed_elsewhere = [sandboxes =
                                      part->sandboxes_.get()](const worker::NamespaceRef& space) {
    return sandboxes->resolvers().serves(worker::Scope::kOverlay, space);
  };
  part->kernel_ = std::make_unique<worker::HostKernelAdapter>(
      SHOAL_TRY(worker::HostPlane::start(std::move(options))), strand);
  part->host_ports_ =
      std::make_unique<worker::HostPortsAdapter>(SHOAL_TRY(worker::LoopbackRelay::start()), strand);
  part->disk_ = std::make_unique<worker::LocalDirectory>(paths.state_dir, strand);
  part->plugins_ = SHOAL_TRY(worker::PluginShell::open(paths.state_dir, strand));
  SHOAL_TRY(strand.call([&]() -> Status {
    part->networks_ = std::make_unique<worker::LocalNetworks>(worker::LocalPorts{
        *part->kernel_, *part->host_ports_, *part->sandboxes_, *part->disk_, clock, rng, post,
        [catalogue] { return subnets_of(catalogue()); },
        [catalogue](std::string_view name) { return has_network(catalogue(), name); }, make_timer,
        [catalogue](const std::string& reference) {
          return find_in_cluster(catalogue(), reference);
        },
        [raw] { return worker::read_name_servers(raw->resolv_conf_, raw->configured_upstreams_); },
        worker::read_host_bridge});
    part->networks_->use_plugins(part->plugins_->ports(), part->plugins_->take_ledger());
    part->configure(config);
    part->watch_name_servers();
    return part->networks_->start(loaded.networks, loaded.endpoints, routes);
  }));
  return part;
}

void HostPart::watch_name_servers() {
  ranges_timer_->wake_at(clock_.now() + kNameServerCheck, [this] {
    networks_->review_ranges();
    watch_name_servers();
  });
}

void HostPart::configure(const Config& config) {
  process_->set_hold(hold_of(config));
  configured_upstreams_ = config.dns.value_or(std::vector<ZonedIp>());
  if (config.dns && !config.dns->empty()) {
    dns_->set_upstreams(*config.dns);
  } else {
    dns_->follow_resolv_conf(resolv_conf_);
  }
  name_defaults_ = {.search = config.dns_search.value_or(std::vector<std::string>()),
                    .options = config.dns_opts.value_or(std::vector<std::string>()),
                    .host_gateway = config.host_gateway_ips.value_or(std::vector<Ip>()),
                    .servers = configured_upstreams_};
  resolvers_->set_defaults(name_defaults_);
  host_gateway_known_ = config.host_gateway_ips && !config.host_gateway_ips->empty();
  worker::LocalSettings settings;
  if (config.default_address_pools) settings.pools = *config.default_address_pools;
  if (beside_swarm_) settings.pools = worker::pools_beside_docker(std::move(settings.pools));
  if (config.default_network_opts) settings.default_options = *config.default_network_opts;
  settings.default_binding = default_binding_of(config);
  settings.direct_routing = config.allow_direct_routing.value_or(false);
  const auto bridge = default_bridge_of(config);
  SHOAL_CHECK(bridge.ok(), "a configuration is checked when it is read");
  settings.default_bridge = *bridge;
  settings.bridge_exists =
      if_nametoindex(std::string(worker::kDefaultBridgeInterface).c_str()) != 0;
  if (config.gwbridge_subnets) settings.gwbridge.subnets = *config.gwbridge_subnets;
  // An administrator who disables IPv6 by sysctl gets it only on networks that ask for it.
  const Result<std::string> disabled = read_file("/proc/sys/net/ipv6/conf/all/disable_ipv6");
  settings.gwbridge.kernel_ipv6 = vxlan::kernel_has_ipv6();
  settings.gwbridge.ipv6 = settings.gwbridge.kernel_ipv6 && disabled && *disabled == "0\n";
  networks_->configure(std::move(settings));
}

void HostPart::finish_restoring(worker::InheritedNamesExpiry::WorkerView worker) {
  dns_->finish_restoring();
  interim_timer_->wake_at(clock_.now() + worker::dataplane::BeaconSender::kAfterRestart,
                          [this] { interim_beacons_.reset(); });
  inherited_names_ = std::make_unique<worker::InheritedNamesExpiry>(
      strand_, clock_, std::move(worker),
      [this](const auto& awaited) { dns_->drop_inherited_names(awaited); });
}

void HostPart::close_gwbridge() {
  const auto closed = std::make_shared<std::promise<void>>();
  strand_.post([this, closed] {
    networks_->forget_cluster();
    networks_->gwbridge().close([closed] { closed->set_value(); });
  });
  if (closed->get_future().wait_for(kCloseTime) != std::future_status::ready) {
    log::warn("local", "timed out removing the gateway bridge name={}", worker::kGwbridgeName);
  }
}

HostPart::~HostPart() {
  strand_.call([this] {
    interim_timer_.reset();
    ranges_timer_.reset();
    if (dns_) dns_->freeze();
    if (networks_) networks_->stop();
    networks_.reset();
    plugins_.reset();
    disk_.reset();
  });
  kernel_.reset();
  host_ports_.reset();
  strand_.call([this] {
    sandboxes_.reset();
    resolvers_.reset();
    inherited_names_.reset();
    dns_.reset();
  });
  // What the plane and the disk posted until their end refers to this object.
  strand_.call([] {});
}

}  // namespace shoal::node
