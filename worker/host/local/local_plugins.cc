// LocalNetworks: what networks of plugins need besides; see local_networks.h and
// worker/host/plugins/plugins.h.
#include "base/runtime/log.h"
#include "worker/host/drivers/endpoint_options.h"
#include "worker/host/local/local_networks.h"

namespace shoal::worker {
namespace {

constexpr size_t kToldText = 64;  // of what came from outside, in a message

// A driver that is neither ours nor a plugin's is most likely mistyped.
Error no_driver(const std::string& driver, const Error& error) {
  return invalid_argument(
      "unknown driver \"" + driver.substr(0, kToldText) +
      "\": use \"overlay\", \"bridge\" or another that `docs/local-networks.md` "
      "names, or start the network plugin of that name (" +
      error.message + ")");
}

}  // namespace

void LocalNetworks::use_plugins(plugin::Plugins::Ports ports, plugin::Ledger ledger) {
  plugins_ = std::make_unique<plugin::Plugins>(std::move(ports), std::move(ledger));
}

plugin::Plugins::Ports LocalNetworks::no_plugins(std::function<void(std::function<void()>)> post) {
  return {[post](const plugin::Call&, Duration, const plugin::Plugins::Answered& done) {
            post([done] { done(not_found("this daemon looks for none")); });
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
    return data_loss("what the plugin said of endpoint " + endpoint.id.str() + " is lost");
  }
  return book_->restore(endpoint);
}

void LocalNetworks::start_plugins() {
  std::set<std::string> owners;
  for (const manager::Network* network : book_->networks()) owners.insert(network->id.str());
  for (const auto& [id, local] : locals()) owners.insert(id.str());
  plugins_->start(owners);
}

void LocalNetworks::create_with_plugins(const NetworkId& id, const manager::NetworkSpec& spec,
                                        const std::function<void(Result<manager::Network>)>& done) {
  const auto made = guarded([this, id, done](const Result<manager::Network>& network) {
    if (network) return done(network);
    plugins_->end(id, guarded([done, error = network.error()](const Status&) { done(error); }));
  });
  plugins_->prepare(
      id, spec,
      guarded([this, id, driver = spec.driver, made, done](Result<manager::NetworkSpec> whole) {
        if (!whole) {
          const bool none = whole.error().code == ErrorClass::kNotFound;
          return done(none && plugins_->is_silent(driver) ? no_driver(driver, whole.error())
                                                          : whole.error());
        }
        create_whole(id, std::move(*whole), made);
      }));
}

Status LocalNetworks::read_request(const manager::Network& network, AttachRequest& request) {
  const bool plugin = is_plugin(network.spec.driver);
  SHOAL_TRY(take_ifname(request.spec.driver_options, request.ifname,
                        plugin ? Others::kPassedOver : Others::kRefused));
  if (!plugin) return ok_status();
  size_t ports = 0;
  for (const std::string& text : request.spec.ports) {
    ports += SHOAL_TRY(parse_port_spec(text)).port.size();
  }
  if (ports <= kMostPortsOfEndpoint) return ok_status();
  return resource_exhausted("an endpoint can publish " + std::to_string(kMostPortsOfEndpoint) +
                            " ports at most");
}

bool LocalNetworks::leads_out(const manager::Endpoint& endpoint) const {
  const JoinAnswer* const answer = plugins_->answer(endpoint.id);
  if (answer != nullptr && answer->gateways.empty()) return false;
  return book_->driver(endpoint.network_id).leads_out(*book_->network(endpoint.network_id));
}

void LocalNetworks::add_answer(const EndpointId& id, bool gateway,
                               vxlan::DesiredEndpoint& wanted) const {
  const JoinAnswer* const answer = plugins_->answer(id);
  if (answer == nullptr) return;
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
