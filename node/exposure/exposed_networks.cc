#include "node/exposure/exposed_networks.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <utility>

#include "api/backend/parts.h"
#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/mirrored_file.h"
#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "diagnose/observe/host.h"
#include "model/overlay_client.h"
#include "model/quote.h"
#include "model/wire/common_wire.h"
#include "node/exposure/exposure_record.h"
#include "vxlan/filter/client_tables.h"
#include "vxlan/filter/filter.h"
#include "worker/host/local/needed_addresses.h"
#include "worker/kernel/client_link.h"

namespace shoal::node {
namespace {

constexpr std::chrono::seconds kExposureReview{1};  // of the lease and the names
constexpr std::chrono::seconds kExposureCheck{5};   // of the kernel
// Other networks and requests wait meanwhile.
constexpr std::chrono::seconds kExposureAttachTime{15};

std::string exposure_directory(const Paths& paths) { return paths.state_dir + "/exposed"; }
std::string exposure_file(const Paths& paths, const std::string& domain) {
  return exposure_directory(paths) + "/" + domain;
}

// The name of each record is its network's domain.
std::set<std::string> exposed_domains(const Paths& paths) {
  std::set<std::string> out;
  std::error_code error;
  for (std::filesystem::directory_iterator at(exposure_directory(paths), error), end;
       !error && at != end; at.increment(error)) {
    if (at->path().extension() == ".shoal") out.insert(at->path().filename().string());
  }
  return out;
}

rpc::Deadline exposure_deadline(std::optional<rpc::Deadline> asked) {
  const rpc::Deadline latest = rpc::Deadline::clock::now() + kExposureAttachTime;
  return std::min(asked.value_or(latest), latest);
}

void note_exposure_lease(resources::ExposedNetwork& record, const worker::Attached& attached) {
  *record.mutable_endpoint() = manager::wire::to_wire(attached.endpoint);
  record.set_generation(attached.generation.value_or(0));
}

}  // namespace

Status clean_up_exposed_networks(const Paths& paths) {
  for (const std::string& domain : exposed_domains(paths)) {
    SHOAL_TRY(worker::disconnect_host(client_link_name(domain)));
  }
  SHOAL_TRY(api::remove_gateway_namespaces(paths.run_dir, {}));
  const vxlan::NamespaceFd host = SHOAL_TRY(vxlan::NamespaceFd::open_own());
  SHOAL_TRY(vxlan::remove_table(host, vxlan::kExposedTable));
  return remove_stale_client_names();
}

ExposedNetworks::ExposedNetworks(Paths paths, const api::OverlayGateways& gateways)
    : paths_(std::move(paths)), gateways_(gateways) {}

Result<std::vector<worker::StoredLease>> ExposedNetworks::restore() {
  std::vector<worker::StoredLease> leases;
  std::set<std::string> kept;
  for (const std::string& domain : exposed_domains(paths_)) {
    const std::string path = exposure_file(paths_, domain);
    const std::string file = SHOAL_TRY(read_file(path));
    const Result<resources::ExposedNetwork> record = decode_exposure(file, path);
    if (!record && record.error().code != ErrorClass::kDataLoss) return record.error();
    if (!record) {
      SHOAL_TRY(worker::disconnect_host(client_link_name(domain)));
      SHOAL_TRY(set_aside(path, "run `shoal network expose` again"));
      continue;
    }
    Exposure& exposure = exposures_[domain];
    exposure.record = *record;
    exposure.stored = file;
    exposure.last_working = Moment::clock::now();
    leases.push_back(SHOAL_TRY(lease_of_exposure(*record)));
    kept.insert(gateways_.netns_of(record->gateway()));
  }
  // The others belonged to VPNs, which ended with the previous daemon.
  for (const Status& removed :
       {api::remove_gateway_namespaces(paths_.run_dir, kept), remove_stale_client_names()}) {
    if (!removed) log::warn("expose", "cannot remove leftovers error={}", removed.error().message);
  }
  return leases;
}

void ExposedNetworks::start() {
  thread_.post([this] { review_all(); });
}

void ExposedNetworks::after(const std::function<void()>& done) {
  if (!thread_.post(done)) done();
}

void ExposedNetworks::remove_all() {
  thread_.post([this] {
    for (auto& [domain, exposure] : exposures_) exposure.ended = true;
    review_all();
  });
}

void ExposedNetworks::add_routes(api::Routes& routes) {
  const auto add_route = [&](const auto& method, auto serve) {
    routes.add(method, [this, serve](const auto& request, const auto& reply) {
      const bool posted = thread_.post([this, serve, request, reply] {
        if (rpc::Deadline::clock::now() >= reply.deadline()) {
          return reply(deadline_exceeded("earlier requests took too long: try again"));
        }
        auto result = serve(request, reply.deadline());
        update_warnings();
        schedule_review();
        reply(std::move(result));
      });
      if (!posted) reply(api::stopping_error());
    });
  };
  add_route(rpc::kExposeNetwork, std::bind_front(&ExposedNetworks::expose, this));
  add_route(rpc::kUnexposeNetwork,
            [this](const resources::UnexposeNetworkRequest& request,
                   rpc::Deadline) -> Result<resources::UnexposeNetworkResponse> {
              const auto found = find(request.network());
              if (found == exposures_.end()) {
                return not_found(
                    format("network {} is not exposed on this node: `shoal network "
                           "expose` lists those that are",
                           quote_input(request.network())));
              }
              SHOAL_TRY(remove(found));
              return resources::UnexposeNetworkResponse();
            });
  add_route(rpc::kListExposedNetworks,
            [this](const resources::ListExposedNetworksRequest&, rpc::Deadline) {
              resources::ListExposedNetworksResponse out;
              for (const auto& [domain, exposure] : exposures_) {
                *out.add_networks() = exposure.record;
              }
              return out;
            });
}

ExposedNetworks::Exposures::iterator ExposedNetworks::find(const std::string& network) {
  const Result<worker::FoundNetwork> known = gateways_.calls().find_network(network);
  return std::ranges::find_if(exposures_, [&](const auto& each) {
    const resources::ExposedNetwork& record = each.second.record;
    return record.network() == network ||
           record.endpoint().network_id() == (known ? known->id : network);
  });
}

Result<resources::ExposedNetwork> ExposedNetworks::expose(
    const resources::ExposeNetworkRequest& request, rpc::Deadline deadline) {
  const auto found = find(request.network());
  if (found == exposures_.end()) return add(request, deadline);
  Exposure& exposure = found->second;
  const Status reviewed = review(found->first, exposure, deadline);
  if (exposure.ended) {
    SHOAL_TRY(remove(found));
    return add(request, deadline);
  }
  const std::string& name = exposure.record.endpoint().spec().name();
  if (!request.name().empty() && request.name() != name) {
    return already_exists(
        format("network {0} is already exposed as {1}: run `shoal network unexpose {0}` first",
               exposure.record.network(), name));
  }
  SHOAL_TRY(reviewed);
  exposure.record.clear_problem();
  return exposure.record;
}

Result<resources::ExposedNetwork> ExposedNetworks::add(
    const resources::ExposeNetworkRequest& request, rpc::Deadline deadline) {
  if (request.network().empty()) return invalid_argument("specify a network");
  if (exposures_.size() >= kMaxExposed) {
    return resource_exhausted(
        format("this node already exposes {} networks: unexpose one first", kMaxExposed));
  }
  Exposure added;
  added.record.set_gateway(gateways_.next_number());
  const auto claim = [&]() -> Result<std::string> {
    const std::string name =
        request.name().empty()
            ? manager::client_name(manager::kHostClient, diagnose::read_hostname())
            : request.name();
    const Result<worker::Attached> attached =
        gateways_.attach(gateway_of(added).netns, request.network(), manager::kHostClient, name,
                         worker::LeaseClaim(), exposure_deadline(deadline));
    if (!attached) return attached.error();
    note_exposure_lease(added.record, *attached);
    added.record.set_network(SHOAL_TRY(gateways_.describe(gateway_of(added))).network_name);
    std::string domain = SHOAL_TRY(client_domain(added.record.network()));
    const auto other = exposures_.find(domain);
    if (other == exposures_.end()) return domain;
    return already_exists(
        format("the exposed network {0} already has the domain {1}: run `shoal "
               "network unexpose {0}` first",
               other->second.record.network(), domain));
  };
  const Result<std::string> domain = claim();
  if (!domain) {
    gateways_.close(gateway_of(added));
    return domain.error();
  }
  added.last_working = Moment::clock::now();
  const auto found = exposures_.emplace(*domain, std::move(added)).first;
  Status done = save(*domain, found->second);
  if (done) done = connect(*domain, found->second, true);
  if (!done) {
    (void)remove(found);  // The next review tries again.
    return done.error();
  }
  log::info("expose", "exposed a network to this host network={} endpoint={}",
            found->second.record.network(), found->second.record.endpoint().spec().name());
  return found->second.record;
}

Status ExposedNetworks::remove(Exposures::iterator found) {
  auto& [domain, exposure] = *found;
  exposure.ended = true;
  Status disconnected = disconnect(domain, exposure);
  gateways_.close(gateway_of(exposure));
  const std::string path = exposure_file(paths_, domain);
  SHOAL_TRY(remove_file(path));
  if (!exposure.stored.empty()) SHOAL_TRY(sync_directory_of(path));
  log::info("expose", "a network is no longer exposed network={}", exposure.record.network());
  exposures_.erase(found);
  SHOAL_TRY(update_guard());
  return disconnected;
}

api::Gateway ExposedNetworks::gateway_of(const Exposure& exposure) const {
  api::Gateway gateway{gateways_.netns_of(exposure.record.gateway())};
  if (const auto lease = lease_of_exposure(exposure.record)) gateway.endpoint = lease->endpoint;
  return gateway;
}

void ExposedNetworks::schedule_review() {
  if (exposures_.empty() || std::exchange(scheduled_, true)) return;
  thread_.after(kExposureReview, [this] {
    scheduled_ = false;
    review_all();
  });
}

void ExposedNetworks::review_all() {
  if (gateways_.is_stopping()) return;
  for (auto next = exposures_.begin(); next != exposures_.end();) {
    const auto current = next++;
    Exposure& exposure = current->second;
    const Status reviewed = review(current->first, exposure, std::nullopt);
    exposure.record.set_problem(reviewed ? "" : reviewed.error().message);
    if (reviewed) exposure.last_working = Moment::clock::now();
    if (!exposure.ended) continue;
    if (const Status removed = remove(current); !removed) {
      log::warn("expose", "cannot remove an exposed network error={}", removed.error().message);
    }
  }
  if (gateways_.is_stopping()) return;
  update_warnings();
  schedule_review();
}

void ExposedNetworks::update_warnings() {
  std::vector<HealthWarning> warnings;
  for (const auto& [domain, exposure] : exposures_) {
    const resources::ExposedNetwork& record = exposure.record;
    const bool lasts = Moment::clock::now() - exposure.last_working > kExposureCheck;
    if (record.problem().empty() || !lasts) continue;
    warnings.push_back(
        {Code::kExposeFailed,
         format("the exposed network {} does not work: {}", record.network(), record.problem()),
         format("remove the cause and run `shoal network expose {0}`, or run `shoal network "
                "unexpose {0}`",
                record.network())});
  }
  warnings_.set(std::move(warnings));
}

Status ExposedNetworks::review(const std::string& domain, Exposure& exposure,
                               std::optional<rpc::Deadline> asked) {
  if (exposure.ended) return ok_status();
  const worker::NetworkCalls& calls = gateways_.calls();
  api::Gateway gateway = gateway_of(exposure);
  // A network that was lost in a restore may have been created again.
  Result<worker::FoundNetwork> network = calls.find_network(gateway.endpoint.network_id.str());
  if (!network) network = calls.find_network(exposure.record.network());
  if (network && network->driver == "overlay") gateway.endpoint.network_id = NetworkId(network->id);
  const worker::LeaseReport report = SHOAL_TRY(calls.report_lease(gateway.endpoint, false));
  if (report.held && report.generation) exposure.record.set_generation(*report.generation);
  const ExposureStep step =
      next_exposure_step(report, vxlan::NamespaceFd::open(gateway.netns).ok());
  if (step == ExposureStep::kEnd) {
    exposure.ended = true;
    return ok_status();
  }
  // Names that cannot be removed must not keep the gateway off its network.
  if (step != ExposureStep::kConnect) (void)disconnect(domain, exposure);
  if (step == ExposureStep::kWait) {
    return unavailable("its lease is not valid, and no manager has granted another one");
  }
  if (step == ExposureStep::kPark) SHOAL_TRY(calls.park({gateway.endpoint.id}));
  if (step != ExposureStep::kConnect) {
    SHOAL_TRY(attach(exposure, gateway.endpoint.network_id.str(), asked));
  }
  Status connected = connect(domain, exposure, asked.has_value());
  SHOAL_TRY(save(domain, exposure));
  return connected;
}

Status ExposedNetworks::attach(Exposure& exposure, const std::string& network,
                               std::optional<rpc::Deadline> asked) {
  if (!asked && Moment::clock::now() < exposure.next_attach) return exposure.kernel;
  const worker::StoredLease last = SHOAL_TRY(lease_of_exposure(exposure.record));
  const Result<worker::Attached> attached = gateways_.attach(
      gateway_of(exposure).netns, network, manager::kHostClient, last.endpoint.spec.name,
      worker::LeaseClaim{.last = last, .automatic = !asked}, exposure_deadline(asked));
  if (!attached) {
    const bool for_good = attached.error().reason == ErrorReason::kStaysDisconnected;
    exposure.next_attach = for_good ? Moment::max() : Moment::clock::now() + kExposureCheck;
    exposure.kernel = attached.error();
    return exposure.kernel;
  }
  exposure.next_attach = Moment();
  note_exposure_lease(exposure.record, *attached);
  if (attached->endpoint.id == last.endpoint.id) return ok_status();
  return gateways_.calls().release({last.endpoint.id});
}

Status ExposedNetworks::connect(const std::string& domain, Exposure& exposure, bool asked) {
  api::GatewayView view = SHOAL_TRY(gateways_.describe(gateway_of(exposure)));
  OverlayNames names = std::exchange(view.names, {});
  const std::optional<api::GatewayView>& before = exposure.installed;
  const bool same = before && before->subnets == view.subnets && before->mtu == view.mtu &&
                    before->dns_port == view.dns_port;
  if (asked || !same || Moment::clock::now() >= exposure.next_check) {
    exposure.kernel = install(domain, exposure, view);
    // The host's own networks come first.
    if (!exposure.kernel && exposure.kernel.error().code == ErrorClass::kConflict) {
      (void)disconnect(domain, exposure);
    }
    exposure.installed = std::move(view);
    exposure.next_check = Moment::clock::now() + kExposureCheck;
  }
  if (!exposure.kernel) return exposure.kernel;
  if (!exposure.names) exposure.names = std::make_unique<ClientNames>(domain);
  exposure.names->set(std::move(names));
  return asked ? exposure.names->wait() : exposure.names->status();
}

Status ExposedNetworks::install(const std::string& domain, Exposure& exposure,
                                const api::GatewayView& view) {
  const std::string link = client_link_name(domain);
  std::vector<UsedPrefix> used = SHOAL_TRY(worker::read_used_prefixes(view.subnets, link));
  used.insert(used.end(), view.hidden_nodes.begin(), view.hidden_nodes.end());
  // A name server in a subnet that is already routed is the operator's choice, or the gateway.
  const auto& routed = exposure.record.subnets();
  for (const Ip& server : worker::read_name_servers(paths_.resolv_conf, {})) {
    const auto has_server = [&server](const std::string& text) {
      const Result<Prefix> subnet = Prefix::parse(text);
      return subnet && subnet->contains(server);
    };
    if (std::any_of(routed.begin(), routed.end(), has_server)) continue;
    used.push_back({{server, static_cast<uint8_t>(server.bits())}, "a name server"});
  }
  SHOAL_TRY(check_subnets_unused(view.network_name, view.subnets, used));
  exposure.record.clear_subnets();
  for (const Prefix& subnet : view.subnets) exposure.record.add_subnets(subnet.str());
  SHOAL_TRY(update_guard());
  exposure.down = false;
  const api::Gateway gateway = gateway_of(exposure);
  const vxlan::NamespaceFd netns = SHOAL_TRY(vxlan::NamespaceFd::open(gateway.netns));
  SHOAL_TRY(worker::connect_host(netns, link, view.subnets));
  return worker::route_gateway(netns, view.subnets, view.dns_port);
}

// The names go only if the link does, because a VPN's link of the same name would own them.
Status ExposedNetworks::disconnect(const std::string& domain, Exposure& exposure) {
  exposure.installed.reset();
  exposure.names.reset();
  if (exposure.down) return ok_status();
  SHOAL_TRY(worker::disconnect_host(client_link_name(domain)));
  SHOAL_TRY(remove_stale_client_names());
  exposure.down = true;
  return ok_status();
}

Status ExposedNetworks::save(const std::string& domain, Exposure& exposure) const {
  std::string file = encode_exposure(exposure.record);
  if (file == exposure.stored) return ok_status();
  SHOAL_TRY(make_directories(exposure_directory(paths_)));
  SHOAL_TRY(write_file_atomic(exposure_file(paths_, domain), file));
  if (exposure.stored.empty()) SHOAL_TRY(sync_directory_of(exposure_directory(paths_)));
  exposure.stored = std::move(file);
  return ok_status();
}

Status ExposedNetworks::update_guard() const {
  std::map<std::string, std::vector<Prefix>> links;
  for (const auto& [domain, exposure] : exposures_) {
    std::vector<Prefix>& subnets = links[client_link_name(domain)];
    for (const std::string& text : exposure.record.subnets()) {
      subnets.push_back(SHOAL_TRY(Prefix::parse(text)));
    }
  }
  const vxlan::NamespaceFd host = SHOAL_TRY(vxlan::NamespaceFd::open_own());
  if (links.empty()) return vxlan::remove_table(host, vxlan::kExposedTable);
  return worker::ensure_nft_table(host, vxlan::render_exposed_table(links));
}

}  // namespace shoal::node
