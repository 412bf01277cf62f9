// LocalNetworks: what networks of plugins need besides; see local_networks.h and
// worker/host/plugins/plugins.h.
#include <algorithm>

#include "base/runtime/log.h"
#include "base/types/error_reason.h"
#include "worker/host/drivers/endpoint_options.h"
#include "worker/host/local/local_networks.h"
#include "worker/host/local/published.h"

namespace shoal::worker {
namespace {

constexpr size_t kToldText = 64;  // of what came from outside, in a message

// A driver that is neither ours nor a plugin's is most likely mistyped.
Error no_driver(const std::string& driver, const Error& error) {
  return invalid_argument("unknown driver \"" + driver.substr(0, kToldText) +
                          "\": use \"overlay\", \"bridge\", \"macvlan\" or \"ipvlan\", or start "
                          "the network plugin of that name (" +
                          error.message + ")")
      .because(ErrorReason::kUnknownDriver);
}

}  // namespace

void LocalNetworks::use_plugins(plugin::Plugins::Ports ports, plugin::Ledger ledger) {
  plugins_ = std::make_unique<plugin::Plugins>(std::move(ports), std::move(ledger));
  plugins_->set_default_binding(settings_.default_binding);
}

plugin::Plugins::Ports LocalNetworks::no_plugins(std::function<void(std::function<void()>)> post) {
  return {[post](const plugin::Call&, Duration, const plugin::Plugins::Answered& done) {
            post([done] { done(not_found("plugin discovery is disabled in this daemon")); });
          },
          [post](const plugin::Ledger&, const plugin::Plugins::Done& done) {
            post([done] { done(ok_status()); });
          },
          [](const std::string&) {}, post};
}

Status LocalNetworks::restore(const manager::Endpoint& endpoint) {
  const manager::Network* const network = book_->network(endpoint.network_id);
  if (network != nullptr && is_plugin(network->spec.driver) &&
      plugins_->answer(endpoint.id) == nullptr) {
    return data_loss("the plugin's stored response for endpoint " + endpoint.id.str() +
                     " is missing");
  }
  return book_->restore(endpoint);
}

void LocalNetworks::start_plugins() {
  std::set<std::string> owners;
  for (const manager::Network* network : book_->networks()) owners.insert(network->id.str());
  for (const auto& [id, local] : locals()) owners.insert(id.str());
  plugins_->start(owners);
  // The Book's endpoints lack the addresses outside subnets, so the records are replayed.
  std::map<NetworkId, std::vector<const manager::Endpoint*>> endpoints;
  for (const auto& [id, local] : locals()) {
    endpoints[local.record.endpoint.network_id].push_back(&local.record.endpoint);
  }
  for (const manager::Network* network : book_->networks()) {
    plugins_->replay(*network, endpoints[network->id]);
  }
}

void LocalNetworks::restore_plugin_egress(const EndpointRecords& attachments) {
  for (const auto& [id, record] : attachments) {
    if (!is_of_plugin(record.endpoint)) continue;
    if (!locals().contains(id)) {
      // The attach was interrupted, and it may have left an endpoint on the gwbridge.
      gwbridge_.serve_plugin(record.space, needs_gwbridge(record.space));
    } else if (!record.endpoint.ports.empty()) {
      gwbridge_.publish_again(id, record.space, owner_text(record), record.endpoint.ports);
    }
  }
}

void LocalNetworks::create_with_plugins(const NetworkId& id, const manager::NetworkSpec& spec,
                                        const std::function<void(Result<manager::Network>)>& done) {
  const auto made = lifetime_.guard([this, id, done](const Result<manager::Network>& network) {
    if (network) return done(network);
    plugins_->end(id,
                  lifetime_.guard([done, error = network.error()](const Status&) { done(error); }));
  });
  plugins_->prepare(id, spec,
                    lifetime_.guard([this, id, driver = spec.driver, made,
                                     done](Result<manager::NetworkSpec> whole) {
                      if (!whole) {
                        const bool none = whole.error().code == ErrorClass::kNotFound;
                        return done(none && plugins_->is_silent(driver)
                                        ? no_driver(driver, whole.error())
                                        : whole.error());
                      }
                      create_whole(id, std::move(*whole), made);
                    }));
}

Status LocalNetworks::read_request(const manager::Network& network, AttachRequest& request) {
  SHOAL_TRY(take_ifname(request.spec.driver_options, request.ifname));
  if (!is_plugin(network.spec.driver)) return ok_status();
  size_t ports = 0;
  for (const std::string& text : request.spec.ports) {
    ports += SHOAL_TRY(parse_port_spec(text)).port.size();
  }
  if (ports <= kMostPortsOfEndpoint) return ok_status();
  return resource_exhausted("an endpoint can publish at most " +
                            std::to_string(kMostPortsOfEndpoint) + " ports");
}

bool LocalNetworks::is_of_plugin(const manager::Endpoint& endpoint) const {
  const manager::Network* const network = book_->network(endpoint.network_id);
  return network != nullptr && is_plugin(network->spec.driver);
}

bool LocalNetworks::leads_out(const manager::Endpoint& endpoint,
                              std::optional<Family> family) const {
  const NetworkId& network = endpoint.network_id;
  if (!book_->driver(network).leads_out(*book_->network(network))) return false;
  const auto matches = [&](const Ip& ip) { return !family || ip.family() == *family; };
  if (const JoinAnswer* const answer = plugins_->answer(endpoint.id)) {
    return std::ranges::any_of(answer->gateways, matches);
  }
  return !family || std::ranges::any_of(endpoint.addresses, matches, &Prefix::ip);
}

bool LocalNetworks::needs_gwbridge(const manager::Endpoint& endpoint) const {
  const JoinAnswer* const answer = plugins_->answer(endpoint.id);
  return answer != nullptr && answer->needs_gwbridge &&
         !book_->network(endpoint.network_id)->spec.internal;
}

bool LocalNetworks::needs_gwbridge(const NamespaceRef& space) const {
  return std::ranges::any_of(locals_in(space_key(space)), [this](const SandboxEndpoint* local) {
    return needs_gwbridge(local->record.endpoint);
  });
}

void LocalNetworks::connect_externally(const Attachment& record, PlumbedInterface link,
                                       const Done<PlumbedInterface>& done) {
  const manager::Endpoint& endpoint = record.endpoint;
  const auto finish = [link, done](const Status& connected) {
    if (!connected) return done(connected.error().wrap("cannot set up external connectivity"));
    done(link);
  };
  if (!needs_gwbridge(endpoint)) {
    // The previous gateway endpoint is revoked first.
    tell_ways_out(space_key(record.space));
    const bool leads = !wanted_.at(endpoint.id)->desired.gateways.empty();
    return plugins_->lead_out(*book_->network(endpoint.network_id), endpoint, leads, finish);
  }
  if (endpoint.spec.ports.empty()) return gwbridge_.when_led(record.space, finish);
  gwbridge_.publish(endpoint.id, record.space, owner_text(record), endpoint.spec.ports,
                    [link = std::move(link), done](const Result<std::vector<std::string>>& ports) {
                      if (!ports) return done(ports.error());
                      done(PlumbedInterface{link.ifname, link.mtu, *ports, link.mac});
                    });
}

void LocalNetworks::add_answer(const EndpointId& id, bool gateway,
                               vxlan::DesiredEndpoint& wanted) const {
  const JoinAnswer* const answer = plugins_->answer(id);
  if (answer == nullptr) return;
  // A plugin that names no interface configures the namespace itself.
  if (answer->link.empty()) wanted.ifname = vxlan::kLoopbackName;
  wanted.lent = answer->link;
  wanted.ifname_prefix = answer->ifname_prefix;
  wanted.ways = answer->ways;
  if (gateway) wanted.gateways = answer->gateways;
}

void LocalNetworks::tell_ways_out(const std::string& key) {
  for (const SandboxEndpoint* local : locals_in(key)) {
    if (!local->attached()) continue;
    const manager::Endpoint& endpoint = local->record.endpoint;
    const bool leads = !wanted_.at(endpoint.id)->desired.gateways.empty();
    plugins_->lead_out(*book_->network(endpoint.network_id), endpoint, leads);
  }
}

std::vector<std::string> LocalNetworks::explain(const manager::Network& network) const {
  std::vector<std::string> out = book_->driver(network.id).explain(network);
  if (network.spec.config_only) return out;  // it asks no plugin
  const std::vector<std::string> missing = plugins_->notes(network.spec);
  out.insert(out.end(), missing.begin(), missing.end());
  return out;
}

}  // namespace shoal::worker
