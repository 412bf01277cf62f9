#include "worker/host/local/book.h"

#include <algorithm>
#include <ranges>

#include "base/types/check.h"
#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "model/container/ipv6_option.h"
#include "model/container/long_names.h"
#include "model/ipam/ipam_driver.h"
#include "model/ipam/subnet_plan.h"
#include "model/rules/rules.h"
#include "worker/host/local/predefined.h"
#include "worker/host/local/templates.h"

namespace shoal::worker {
namespace {

constexpr size_t kToldNames = 3;  // in a refusal; the rest is counted

std::string told(std::string_view text) { return "\"" + manager::printable(text) + "\""; }

std::string told(const std::vector<std::string>& names) {
  const std::string out = shoal::join(names | std::views::take(kToldNames), ", ");
  return names.size() <= kToldNames ? out
                                    : format("{} and {} more", out, names.size() - kToldNames);
}

bool plugins_own_addresses(const manager::NetworkSpec& spec) {
  return is_plugin(spec.driver) && !manager::has_default_ipam(spec);
}

// Keeps the planning from adding a subnet for a family that the plugins serve without one.
manager::NetworkSpec for_planning(manager::NetworkSpec spec) {
  if (!plugins_own_addresses(spec)) return spec;
  spec.no_ipv4 = true;
  spec.ipv6 = false;
  return spec;
}

bool is_untracked(const manager::Network& network, const Ip& ip) {
  return plugins_own_addresses(network.spec) &&
         std::ranges::none_of(network.subnets, [&](const manager::Subnet& subnet) {
           return subnet.prefix.contains(ip);
         });
}

void drop_gateway(manager::Subnet& subnet) {
  subnet.gateway = subnet.prefix.ip.is_v4() ? Ip() : Ip::v6({});
}

}  // namespace

Status Book::check_new(const manager::NetworkSpec& spec, const Driver& driver, Maker maker) const {
  const bool users = !is_predefined(spec.name);
  manager::NetworkSpec named = spec;
  if (maker == Maker::kDaemon && spec.name == kGwbridgeName) named.name = "gwbridge";
  // Docker allows spaces inside the name of a local network, and its clients' tests rely on that.
  std::string joined = named.name;
  std::ranges::replace(joined, ' ', '_');
  if (!named.name.ends_with(' ') && is_endpoint_name(joined)) {
    // Only the names of the cluster's networks are limited to one DNS label, as in Docker.
    named.name = joined.substr(0, manager::kMaxNameLength);
  } else if (joined.size() > manager::kMaxNameLength) {
    return invalid_argument("invalid network name " + told(spec.name) +
                            ": expected 1 to 255 letters, digits, \"_\", \".\" and \"-\", starting "
                            "with a letter or digit");
  }
  if (users) SHOAL_TRY(manager::check_network_spec(named));
  SHOAL_TRY(driver.validate(spec));
  if (users && networks_.size() >= kMaxLocalNetworks) {
    return resource_exhausted("this host has reached its limit of " +
                              std::to_string(kMaxLocalNetworks) +
                              " local networks: remove one first");
  }
  for (const auto& [id, entry] : networks_) {
    if (entry.network.spec.name != spec.name) continue;
    return already_exists("network " + told(spec.name) +
                          " already exists on this host: choose another name")
        .because(ErrorReason::kNameInUse, spec.name);
  }
  return ok_status();
}

Status Book::check_bridge(const manager::Network& network, const Driver& driver) const {
  const std::string bridge = driver.network(network).bridge.name;
  for (const auto& [id, entry] : networks_) {
    SHOAL_TRY(driver.beside(network, entry.network));
    if (bridge.empty()) continue;
    if (entry.driver->network(entry.network).bridge.name != bridge) continue;
    return conflict("bridge " + bridge + " is already used by network " +
                    told(entry.network.spec.name) + ": choose another bridge name");
  }
  return ok_status();
}

Result<const manager::Network*> Book::find_template(std::string_view reference) const {
  const Result<const manager::Network*> found = find_network(reference);
  if (!found && found.error().code == ErrorClass::kNotFound) {
    return not_found("this host has no config-only network " + told(reference) +
                     ": create one with `shoal network create --config-only`");
  }
  if (!found || (*found)->spec.config_only) return found;
  return invalid_argument(
      "network " + told(reference) +
      " is not a config-only network: --config-from needs a network created with --config-only");
}

Result<manager::NetworkSpec> Book::configured(manager::NetworkSpec spec) const {
  if (spec.config_only) return as_template(std::move(spec));
  if (spec.config_from.empty()) return spec;
  const manager::Network* const from = SHOAL_TRY(find_template(spec.config_from));
  return from_template(std::move(spec), from->spec);
}

Result<manager::Network> Book::create(const manager::NetworkSpec& spec, const NetworkId& id,
                                      WallTime now, std::span<const Prefix> avoid, Maker maker,
                                      const std::set<Family>& without_gateway) {
  SHOAL_TRY(check_creation(spec));
  // It may have gone since.
  if (!spec.config_from.empty()) SHOAL_TRY(find_template(spec.config_from));
  const Driver* const driver = find_driver(spec);
  if (driver == nullptr) {
    return invalid_argument("driver " + told(spec.driver) +
                            " cannot create a local network: use \"bridge\"");
  }
  SHOAL_TRY(check_new(spec, *driver, maker));
  return make(spec, *driver, id, now, avoid, without_gateway);
}

Result<manager::Network> Book::predefine(const manager::NetworkSpec& spec, const NetworkId& id,
                                         WallTime now, std::span<const Prefix> avoid) {
  const Driver* const driver = find_driver(spec.driver);
  SHOAL_CHECK(driver != nullptr && is_predefined(spec.name), "the daemon's own specs are possible");
  SHOAL_TRY(check_new(spec, *driver, Maker::kDaemon));
  return make(spec, *driver, id, now, avoid);
}

Result<manager::Network> Book::make(const manager::NetworkSpec& spec, const Driver& driver,
                                    const NetworkId& id, WallTime now,
                                    std::span<const Prefix> avoid,
                                    const std::set<Family>& without_gateway) {
  manager::Network network;
  network.id = id;
  network.spec = spec;
  if (driver.gives_addresses()) {
    const manager::NetworkSpec whole =
        SHOAL_TRY(draw_subnets(for_planning(spec), pools_, index_, avoid));
    network.spec.ipv6 = spec.ipv6 || std::any_of(whole.subnets.begin(), whole.subnets.end(),
                                                 [](const manager::SubnetSpec& subnet) {
                                                   return subnet.subnet->ip.is_v6();
                                                 });
    network.subnets = SHOAL_TRY(manager::plan_subnets(whole, manager::Pools(), index_, {}));
    for (size_t i = 0; i < network.subnets.size(); ++i) {
      const bool unwanted = without_gateway.contains(network.subnets[i].prefix.ip.family());
      if (unwanted && !whole.subnets.at(i).gateway) drop_gateway(network.subnets[i]);
    }
    SHOAL_TRY(driver.complete(network));
    SHOAL_TRY(check_bridge(network, driver));
  }
  network.created_at = now;
  network.updated_at = now;
  add(network, driver);
  return network;
}

void Book::add(manager::Network network, const Driver& driver) {
  for (const manager::Subnet& subnet : network.subnets) {
    index_.add(subnet.prefix, network.spec.name);
  }
  Entry entry;
  entry.space = std::make_unique<manager::AddressSpace>(network);
  entry.driver = &driver;
  entry.network = std::move(network);
  const NetworkId id = entry.network.id;
  networks_.emplace(id, std::move(entry));
}

Status Book::check_unused(const Entry& entry) const {
  const std::string& name = entry.network.spec.name;
  std::vector<std::string> users;
  for (const auto& [id, endpoint] : entry.endpoints) users.push_back(endpoint.spec.name);
  if (!users.empty()) {
    return conflict("network " + told(name) + " is in use by " + told(users) +
                    ": detach them first");
  }
  if (!entry.network.spec.config_only) return ok_status();
  for (const auto& [id, other] : networks_) {
    if (other.network.spec.config_from == name) users.push_back(other.network.spec.name);
  }
  if (users.empty()) return ok_status();
  return conflict("config-only network " + told(name) + " is in use by network " + told(users) +
                  ": remove the networks that use it first");
}

Status Book::remove(const NetworkId& id) {
  const auto found = networks_.find(id);
  if (found == networks_.end())
    return not_found("this host has no network " + id.str())
        .because(ErrorReason::kNetworkNotOnHost);
  const Entry& entry = found->second;
  SHOAL_TRY(check_unused(entry));
  for (const manager::Subnet& subnet : entry.network.subnets) index_.remove(subnet.prefix);
  networks_.erase(found);
  return ok_status();
}

bool Book::has_name(const Entry& entry, std::string_view name) {
  return entry.names.contains(to_lowercase(name));
}

Status Book::check_mac(const Entry& entry, const Mac& mac) {
  const std::string network = told(entry.network.spec.name);
  for (const auto& [id, other] : entry.endpoints) {
    if (other.mac != mac) continue;
    return already_exists("MAC address " + mac.str() + " is already used by endpoint " +
                          told(other.spec.name) + " on network " + network + ": choose another");
  }
  return ok_status();
}

void Book::hold(Entry& entry, const manager::Endpoint& endpoint) {
  const manager::Endpoint& holder = entry.endpoints.emplace(endpoint.id, endpoint).first->second;
  entry.names.insert(to_lowercase(endpoint.spec.name));
  homes_.emplace(endpoint.id, entry.network.id);
  for (const Prefix& address : holder.addresses) entry.space->take(address.ip, &holder);
}

Status Book::check_settings(const NetworkId& network, const manager::EndpointSpec& spec) const {
  const Entry& entry = networks_.at(network);
  SHOAL_TRY(manager::check_endpoint_spec(spec));
  SHOAL_TRY(check_attachable(entry.network.spec));
  SHOAL_TRY(check_joining(entry.network.spec, spec));
  SHOAL_TRY(manager::check_has_family(spec.driver_options, entry.network.spec));
  if (spec.mac && (!entry.driver->gives_addresses() || !entry.driver->has_macs(entry.network))) {
    return invalid_argument("cannot use --mac-address on network " + told(entry.network.spec.name) +
                            ": its endpoints have no MAC address of their own; remove the flag");
  }
  std::vector<Ip> requested = spec.addresses;
  std::erase_if(requested, [&](const Ip& ip) { return is_untracked(entry.network, ip); });
  if (requested.empty()) return ok_status();
  SHOAL_TRY(manager::AddressSpace(entry.network).choose(requested, WallTime()));
  return ok_status();
}

Result<manager::Endpoint> Book::lease(const NetworkId& network, const EndpointId& id,
                                      const manager::EndpointSpec& spec, const Mac& mac,
                                      WallTime now, const std::set<Ip>& avoided,
                                      std::span<const Ip> preferred) {
  const auto found = networks_.find(network);
  if (found == networks_.end())
    return not_found("this host has no network " + network.str())
        .because(ErrorReason::kNetworkNotOnHost);
  Entry& entry = found->second;
  SHOAL_TRY(check_settings(network, spec));
  if (has_name(entry, spec.name)) {
    return already_exists("network " + told(entry.network.spec.name) +
                          " already has an endpoint named " + told(spec.name) +
                          ": choose another name");
  }
  if (entry.endpoints.size() >= entry.driver->most_endpoints()) {
    return resource_exhausted("network " + told(entry.network.spec.name) + " has " +
                              std::to_string(entry.endpoints.size()) +
                              " endpoints, the maximum for driver " + told(entry.driver->name()) +
                              ": detach one, or use another network");
  }
  if (spec.mac) SHOAL_TRY(check_mac(entry, *spec.mac));
  std::vector<Ip> requested = spec.addresses;
  std::erase_if(requested, [&](const Ip& ip) { return is_untracked(entry.network, ip); });
  for (const Ip& ip : preferred) {
    const bool is_free = entry.space->can_be_given(ip) && entry.space->holder(ip) == nullptr;
    if (is_free && !avoided.contains(ip) &&
        std::ranges::count(requested, ip.family(), &Ip::family) == 0) {
      requested.push_back(ip);
    }
  }
  const auto choice =
      SHOAL_TRY(entry.space->choose(requested, now, manager::AddressSpace::Reuse::kNever, avoided));
  manager::Endpoint endpoint;
  endpoint.id = id;
  endpoint.network_id = network;
  endpoint.spec = spec;
  endpoint.addresses = choice.addresses;
  manager::drop_disabled_ipv6(spec.driver_options, endpoint.addresses);
  if (entry.driver->gives_addresses() && entry.driver->has_macs(entry.network)) endpoint.mac = mac;
  endpoint.created_at = now;
  hold(entry, endpoint);
  for (const manager::AddressCursor& cursor : choice.cursors) {
    entry.space->set_cursor(cursor.subnet, cursor.next);
  }
  return endpoint;
}

Status Book::rename(const EndpointId& id, const std::string& name) {
  const auto home = homes_.find(id);
  if (home == homes_.end()) return not_found("this host has no endpoint " + id.str());
  SHOAL_TRY(manager::check_endpoint_name(name));
  Entry& entry = networks_.at(home->second);
  std::string& held = entry.endpoints.at(id).spec.name;
  if (to_lowercase(held) != to_lowercase(name) && has_name(entry, name)) {
    return already_exists("network " + told(entry.network.spec.name) +
                          " already has an endpoint named " + told(name) + ": choose another name");
  }
  entry.names.erase(to_lowercase(held));
  entry.names.insert(to_lowercase(name));
  held = name;
  return ok_status();
}

void Book::release(const EndpointId& id) {
  const auto home = homes_.find(id);
  if (home == homes_.end()) return;
  Entry& entry = networks_.at(home->second);
  const auto holder = entry.endpoints.find(id);
  for (const Prefix& address : holder->second.addresses) entry.space->release(address.ip);
  entry.names.erase(to_lowercase(holder->second.spec.name));
  entry.endpoints.erase(holder);
  homes_.erase(home);
}

Status Book::restore(const manager::Network& network) {
  const Driver* const driver = find_driver(network.spec);
  const auto impossible = [&](const std::string& why) {
    return data_loss("invalid stored network " + network.id.str() + ": " + why);
  };
  if (driver == nullptr) return impossible("unknown driver " + told(network.spec.driver));
  if (const Status valid = check_new(network.spec, *driver, Maker::kDaemon); !valid) {
    return impossible(valid.error().message);
  }
  if (networks_.contains(network.id)) return impossible("duplicate record");
  if (!driver->gives_addresses() && network.subnets.empty()) {
    add(network, *driver);
    return ok_status();
  }
  if (network.subnets.empty() && !plugins_own_addresses(network.spec)) {
    return impossible("it has no subnet");
  }
  const auto lacks_gateway = [&](const manager::Subnet& subnet) {
    return is_plugin(network.spec.driver) && subnet.gateway.is_unspecified();
  };
  manager::NetworkSpec whole = for_planning(network.spec);
  whole.subnets.clear();
  for (const manager::Subnet& subnet : network.subnets) {
    whole.subnets.push_back(
        {subnet.prefix, subnet.gateway, subnet.ip_range, subnet.aux_addresses, {}});
    if (lacks_gateway(subnet)) whole.subnets.back().gateway.reset();
  }
  auto planned = manager::plan_subnets(whole, manager::Pools(), index_, {});
  if (!planned) return impossible(planned.error().message);
  for (size_t i = 0; i < std::min(planned->size(), network.subnets.size()); ++i) {
    if (lacks_gateway(network.subnets[i])) drop_gateway((*planned)[i]);
  }
  if (*planned != network.subnets) return impossible("its subnets are not in canonical form");
  if (const Status own = check_bridge(network, *driver); !own) {
    return impossible(own.error().message);
  }
  add(network, *driver);
  return ok_status();
}

Status Book::restore(const manager::Endpoint& endpoint) {
  const auto impossible = [&](const std::string& why) {
    return data_loss("invalid stored endpoint " + endpoint.id.str() + ": " + why);
  };
  const auto found = networks_.find(endpoint.network_id);
  if (found == networks_.end()) return impossible("its network does not exist on this host");
  Entry& entry = found->second;
  if (homes_.contains(endpoint.id) || has_name(entry, endpoint.spec.name)) {
    return impossible("duplicate record");
  }
  manager::Endpoint tracked = endpoint;
  std::erase_if(tracked.addresses,
                [&](const Prefix& address) { return is_untracked(entry.network, address.ip); });
  for (const Prefix& address : tracked.addresses) {
    if (entry.space->holder(address.ip) != nullptr || !entry.space->can_be_given(address.ip)) {
      return impossible(address.ip.str() + " is in use or cannot be allocated");
    }
  }
  hold(entry, tracked);
  return ok_status();
}

const manager::Network* Book::network(const NetworkId& id) const {
  const auto found = networks_.find(id);
  return found == networks_.end() ? nullptr : &found->second.network;
}

const Driver& Book::driver(const NetworkId& id) const {
  const auto found = networks_.find(id);
  SHOAL_CHECK(found != networks_.end(), "asked for the driver of a network that is there");
  return *found->second.driver;
}

bool Book::in_use(const NetworkId& id) const {
  const auto found = networks_.find(id);
  return found != networks_.end() && !found->second.endpoints.empty();
}

Result<const manager::Network*> Book::find_network(std::string_view reference) const {
  if (const manager::Network* const by_id = network(NetworkId(reference))) return by_id;
  const manager::Network* found = nullptr;
  size_t matches = 0;
  for (const auto& [id, entry] : networks_) {
    if (entry.network.spec.name == reference) return &entry.network;
    if (reference.empty() || !id.view().starts_with(reference)) continue;
    found = &entry.network;
    ++matches;
  }
  if (matches == 1) return found;
  if (matches > 1) {
    return invalid_argument("network ID prefix " + told(reference) +
                            " is ambiguous on this host: use a longer prefix")
        .because(ErrorReason::kAmbiguousPrefix);
  }
  return not_found("this host has no network " + told(reference))
      .because(ErrorReason::kNetworkNotOnHost);
}

std::vector<const manager::Network*> Book::networks() const {
  std::vector<const manager::Network*> out;
  for (const auto& [id, entry] : networks_) out.push_back(&entry.network);
  return out;
}

std::vector<const manager::Endpoint*> Book::endpoints_of(const NetworkId& network) const {
  std::vector<const manager::Endpoint*> out;
  const auto found = networks_.find(network);
  if (found == networks_.end()) return out;
  for (const auto& [id, endpoint] : found->second.endpoints) out.push_back(&endpoint);
  return out;
}

std::vector<manager::SubnetUsage> Book::usage(const NetworkId& network, WallTime now) const {
  const auto found = networks_.find(network);
  if (found == networks_.end()) return {};
  return found->second.space->usage(now);
}

}  // namespace shoal::worker
