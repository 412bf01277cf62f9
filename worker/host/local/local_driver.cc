// This file holds LocalNetworks' side of NetworkDriver. See local_networks.h.
#include <algorithm>

#include "base/runtime/log.h"
#include "model/container/ipv6_option.h"
#include "model/quote.h"
#include "worker/host/drivers/bridge_options.h"
#include "worker/host/drivers/endpoint_options.h"
#include "worker/host/local/local_networks.h"
#include "worker/host/local/published.h"

namespace shoal::worker {
namespace {

// `changed` has joined or left the default bridge, where links are lines in hosts.
void update_links(Sandboxes& sandboxes, const Attachment& changed) {
  for (const auto& [id, each] : sandboxes.table().on_network(changed.endpoint.network_id)) {
    if (!each->plumbed || each->record.endpoint.spec.names.links.empty()) continue;
    const Status synced = sandboxes.sync(Scope::kLocal, each->record.space);
    if (synced || synced.error().code == ErrorClass::kNotFound) continue;
    log::warn("local", "cannot update the links of an endpoint endpoint={} error={}", id.str(),
              synced.error().message);
  }
}

}  // namespace

bool LocalNetworks::is_local_network(const std::string& reference) const {
  const auto found = book_->find_network(reference);
  if (!found && found.error().code == ErrorClass::kNotFound) return false;
  const bool exact =
      found && ((*found)->spec.name == reference || (*found)->id.view() == reference);
  return exact || !ports_.cluster_has_network(reference);
}

bool LocalNetworks::knows_host(const manager::NetworkSpec& spec) const {
  if (spec.driver == "host" || spec.driver == "null") return false;
  return spec.driver == "bridge" || (spec.driver == "overlay" && !spec.internal) ||
         book_->network(default_bridge_) != nullptr;
}

// A namespace without a gateway endpoint has no route to this host. As in Docker, it gets the
// default bridge's address all the same. Docker's bridges have no IPv6 by default, so the services
// that users run on the host for their containers often listen only on IPv4.
std::vector<Ip> LocalNetworks::host_addresses(const NamespaceRef& space) const {
  const auto bridge =
      book_->find_network(gwbridge_.has_leg(space_key(space)) ? kGwbridgeName : kDefaultBridge);
  std::vector<Ip> out;
  if (!bridge) return out;
  for (const manager::Subnet& subnet : (*bridge)->subnets) {
    if (subnet.gateway.is_v4()) out.push_back(subnet.gateway);
  }
  return out;
}

Result<NetworkId> LocalNetworks::resolve(const std::string& network) const {
  return SHOAL_TRY(book_->find_network(network))->id;
}

Result<manager::Endpoint> LocalNetworks::find_endpoint(const std::string& network,
                                                       const std::string& endpoint) const {
  NetworkId only;
  if (!network.empty()) only = SHOAL_TRY(resolve(network));
  const EndpointTable& table = ports_.sandboxes.table();
  const manager::Endpoint& found =
      SHOAL_TRY(table.lookup(Scope::kLocal, only, network, endpoint))->record.endpoint;
  const EndpointTable::List named = table.named(endpoint);
  const auto on_overlay = [](const SandboxEndpoint* each) { return each->scope != Scope::kLocal; };
  // The name of an overlay's endpoint wins over the prefix of an ID.
  if (network.empty() && found.id.view() != endpoint && !named.empty() &&
      std::ranges::all_of(named, on_overlay)) {
    return not_found("no local network has an endpoint named " + quote_input(endpoint));
  }
  return found;
}

Result<NetworkId> LocalNetworks::validate(AttachRequest& request) const {
  const manager::Network* const found = SHOAL_TRY(book_->find_network(request.network));
  if (found->spec.name == kGwbridgeName) {
    return invalid_argument("cannot attach to " + found->spec.name +
                            ": it is reserved for the external connectivity of overlay networks; "
                            "use another bridge network");
  }
  SHOAL_TRY(read_request(*found, request));
  // The relay bypasses policies, and a task's policy can change at any time.
  const bool lacks_v6 =
      !found->spec.ipv6 || manager::options_disable_ipv6(request.spec.driver_options);
  if (request.for_task && lacks_v6 && !is_plugin(found->spec.driver)) {
    const Ip default_ip = publishes_at(*found);
    SHOAL_TRY(plan_ports(request.spec.ports, {found->spec.name, false, default_ip, true}));
  }
  request.network = found->id.str();
  return found->id;
}

void LocalNetworks::allocate(AllocateRequest request, Done<manager::Endpoint> done) {
  const NetworkId network(request.network);
  // A failed allocation frees what it has reserved before it reports the error.
  const auto finish = [this, id = request.id, done](const Result<manager::Endpoint>& endpoint) {
    if (endpoint) return done(endpoint);
    free_lease(id);
    plugins_->leave(id, [done, error = endpoint.error()](const Status&) { done(error); });
  };
  if (request.resumed) {
    for (const Prefix& each : request.resumed->addresses)
      request.terms.addresses.push_back(each.ip);
    if (!request.resumed->mac.is_zero()) request.terms.mac = request.resumed->mac;
  }
  const auto has_mac = [&](const manager::Endpoint* other) {
    return other->id != request.id && other->mac == request.terms.mac;
  };
  if (request.terms.mac && std::ranges::any_of(book_->endpoints_of(network), has_mac)) {
    request.terms.mac.reset();
  }
  const Mac random = Mac::from_random(ports_.rng.next());
  const Mac mac = request.spec.mac.value_or(request.terms.mac.value_or(random));
  const auto lease = lifetime_.guard([this, request, network, mac, finish, done = std::move(done)](
                                         const Result<std::vector<Prefix>>& addresses) {
    if (!addresses) return done(addresses.error());
    manager::EndpointSpec spec = request.spec;
    if (!addresses->empty()) spec.addresses.clear();
    for (const Prefix& address : *addresses) spec.addresses.push_back(address.ip);
    if (parked_.erase(request.id) != 0) book_->release(request.id);
    // A container that holds an address keeps it, even if a stopped one has it as a fixed address.
    std::set<Ip> avoided = fixed_;
    for (const Ip& ip : request.terms.addresses) {
      if (request.resumed) avoided.erase(ip);
    }
    Result<manager::Endpoint> leased = book_->lease(
        network, request.id, spec, mac, ports_.clock.wall(), avoided, request.terms.addresses);
    if (leased.ok() && is_of_plugin(*leased)) {
      // An IPAM plugin also chooses the prefix length, such as /32.
      if (!addresses->empty()) leased->addresses = *addresses;
      manager::drop_disabled_ipv6(spec.driver_options, leased->addresses);
      return plugins_->create_endpoint(*book_->network(network), *leased, finish);
    }
    if (!leased || spec.ports.empty()) return finish(leased);
    reserve_ports(*leased, finish);
  });
  prepare_network(network, [this, request = std::move(request), network, mac, lease] {
    plugins_->address(request.id, network, request.spec.addresses, mac, lease);
  });
}

Ip LocalNetworks::publishes_at(const manager::Network& network) const {
  const bool decides =
      network.spec.driver == "bridge" && network.spec.options.contains(kHostBindingOption);
  return decides ? book_->driver(network.id).publishes_at(network) : settings_.default_binding;
}

void LocalNetworks::reserve_ports(manager::Endpoint endpoint, const Done<manager::Endpoint>& done) {
  const manager::Network& network = *book_->network(endpoint.network_id);
  const Driver& driver = book_->driver(network.id);
  const Status possible = driver.may_publish(network);
  if (!possible) return done(possible.error());
  PublishGround ground = ground_of(network, publishes_at(network), endpoint);
  ground.may_relay = own_relay_target(endpoint).any_address;
  auto requests = plan_ports(endpoint.spec.ports, ground);
  if (!requests) return done(requests.error());
  for (const PortBinding& binding : take_routed(*requests, driver.is_routed(network, Family::kV4),
                                                driver.is_routed(network, Family::kV6))) {
    endpoint.ports.push_back(binding.str());
  }
  const SandboxEndpoint* const intent = ports_.sandboxes.table().find(endpoint.id);
  const bool external = intent != nullptr && !intent->record.owner.empty();
  const auto reserved = [endpoint, done](const Result<std::vector<PortBinding>>& taken) {
    if (!taken) return done(taken.error());
    manager::Endpoint published = endpoint;
    for (const PortBinding& binding : *taken) published.ports.push_back(binding.str());
    done(std::move(published));
  };
  const auto take = [this, endpoint, external, reserved, wanted = *requests,
                     owner = owner_text(endpoint.spec.name, network.spec.name)] {
    if (external) ports_.host_ports.leave_unbound(endpoint.id);
    ports_.host_ports.take(endpoint.id, owner, wanted, own_relay_target(endpoint),
                           lifetime_.guard(reserved));
  };
  provide_default_gateway(network.id, *requests, take);
}

void LocalNetworks::take_ports_again(std::function<void()> done) {
  const auto left = std::make_shared<size_t>(1);
  const std::function<void()> one_less = lifetime_.guard([left, done = std::move(done)] {
    if (--*left == 0) done();
  });
  for (const auto& [id, local] : locals()) {
    const manager::Endpoint& endpoint = local.record.endpoint;
    if (endpoint.ports.empty() || is_of_plugin(endpoint)) continue;
    ++*left;
    if (!local.record.owner.empty()) ports_.host_ports.leave_unbound(id);
    ports_.host_ports.take_again(
        id, owner_text(local.record), bindings_of(endpoint), own_relay_target(endpoint),
        lifetime_.guard([one_less](const Status& taken) {
          if (!taken)
            log::warn("local", "cannot reserve a published port again error={}",
                      taken.error().message);
          one_less();
        }));
  }
  one_less();
}

void LocalNetworks::free_lease(const EndpointId& id) {
  ports_.host_ports.release(id);
  if (ports_.sandboxes.leases().holds(id)) {
    parked_.insert(id);
    return;
  }
  parked_.erase(id);
  book_->release(id);
}

// A plugin's allocations end with the endpoint.
bool LocalNetworks::can_park(const manager::Endpoint& endpoint) const {
  const manager::Network* const network = book_->network(endpoint.network_id);
  return network != nullptr && !plugin::Plugins::concerned(network->spec);
}

void LocalNetworks::on_leases_restored() {
  LeaseKeeper& keeper = ports_.sandboxes.leases();
  for (const auto& [id, entry] : keeper.entries()) {
    const manager::Endpoint& endpoint = entry.lease.endpoint;
    if (LeaseKeeper::scope_of(endpoint) != Scope::kLocal || !keeper.holds(id)) continue;
    if (book_->has_lease(id)) continue;
    if (book_->restore(endpoint)) {
      parked_.insert(id);
    } else {
      keeper.lose(id, LeaseReport::State::kRevoked);
    }
  }
}

void LocalNetworks::release(const manager::Endpoint& endpoint, bool /*awaited*/,
                            std::function<void()> done) {
  free_lease(endpoint.id);
  if (endpoint.network_id == default_bridge_ && !bridge_problem_.empty()) {
    review_default_bridge([] {});
  }
  const manager::Network* const network = book_->network(endpoint.network_id);
  if (network != nullptr && network->spec.swarm_scope) swarm_networks_.remove_unused();
  // The plugin allocation journal keeps what a plugin still holds, so the record may go now.
  ports_.sandboxes.on_released(Scope::kLocal, endpoint.id);
  plugins_->leave(endpoint.id, [done = std::move(done)](const Status&) { done(); });
}

void LocalNetworks::join(const Attachment& record, const Done<void>& done) {
  const NamespaceRef& space = record.space;
  const std::string sandbox =
      space.path.empty() ? "/proc/" + std::to_string(space.pid) + "/ns/net" : space.path;
  plugins_->join(
      *book_->network(record.endpoint.network_id), record.endpoint, sandbox,
      [this, record, done](const Status& joined) {
        const JoinAnswer* const answer = plugins_->answer(record.endpoint.id);
        if (!joined || answer == nullptr || !answer->link.empty()) return done(joined);
        const manager::EndpointSpec& spec = record.endpoint.spec;
        const auto options = parse_endpoint_options(spec.driver_options);
        // A container that disables IPv6 gives that sysctl to each of its endpoints.
        const size_t implied = manager::options_disable_ipv6(spec.driver_options) ? 1 : 0;
        const bool has_sysctls = options.ok() && options->sysctls.size() > implied;
        if (record.ifname.empty() && spec.link_local.empty() && !has_sysctls) return done(joined);
        done(invalid_argument("the plugin of network \"" + record.network_name +
                              "\" gave no interface to configure: remove the interface name, "
                              "sysctls and link-local addresses"));
      });
}

void LocalNetworks::update(const NamespaceRef& space) {
  if (needs_gwbridge(space)) gwbridge_.serve_plugin(space, true);
  gwbridge_.review(space_key(space));
  update_wanted(space);
}

void LocalNetworks::plumb(const Attachment& record, Done<PlumbedInterface> done) {
  refresh_kernel([this, record, done = std::move(done)](const HostPass& pass) {
    const manager::Endpoint& endpoint = record.endpoint;
    const auto failed = pass.endpoint_errors.find(endpoint.id);
    if (failed != pass.endpoint_errors.end()) return done(failed->second);
    const auto made = pass.attached.find(endpoint.id);
    if (made == pass.attached.end()) {
      return done(internal_error("the host's reconcile loop did not create the interface"));
    }
    PlumbedInterface link{made->second.ifname, made->second.mtu, endpoint.ports};
    if (!is_of_plugin(endpoint)) return done(std::move(link));
    if (pass.plugin_macs.contains(endpoint.id)) link.mac = pass.plugin_macs.at(endpoint.id);
    connect_externally(record, std::move(link), done);
  });
}

void LocalNetworks::announce(const Attachment& record, std::function<void()> done) {
  add_dns_records(record);
  if (record.endpoint.network_id == default_bridge_) update_links(ports_.sandboxes, record);
  tell_ways_out(space_key(record.space));
  done();
}

void LocalNetworks::unplumb(const Attachment& record, std::function<void()> done) {
  const manager::Endpoint& endpoint = record.endpoint;
  ports_.sandboxes.names().remove(endpoint.network_id, endpoint.id.str());
  wanted_.erase(endpoint.id);
  if (endpoint.network_id == default_bridge_) update_links(ports_.sandboxes, record);
  if (needs_gwbridge(endpoint)) {
    gwbridge_.withdraw(endpoint.id);
    gwbridge_.serve_plugin(record.space, needs_gwbridge(record.space));
  }
  if (endpoint.network_id == default_bridge_) leave_default_bridge();
  refresh_kernel([this, id = endpoint.id, key = space_key(record.space),
                  done = std::move(done)](const HostPass&) {
    // prepare_network() relies on the lease being free as soon as this pass has ended.
    free_lease(id);
    tell_ways_out(key);
    done();
  });
}

void LocalNetworks::on_endpoint_gone(const EndpointId& id, const std::string& reason) {
  if (!gwbridge_.on_gone(id)) ports_.sandboxes.on_namespace_gone(id, reason);
}

}  // namespace shoal::worker
