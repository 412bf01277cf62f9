// Gwbridge: ports of this host that lead to namespaces on overlays; see gwbridge.h.
#include <algorithm>
#include <set>

#include "base/runtime/log.h"
#include "worker/host/local/gwbridge.h"
#include "worker/host/local/published.h"
#include "worker/sandbox/sandboxes.h"

namespace shoal::worker {

const manager::Endpoint* Gwbridge::way_out(const std::string& key) const {
  const auto found = spaces_.find(key);
  if (found != spaces_.end() && found->second.leg) return &found->second.leg->record.endpoint;
  return home_.way_out(key);
}

bool Gwbridge::is_external(const EndpointId& id) const {
  const SandboxEndpoint* const endpoint = ports_.sandboxes.table().find(id);
  return endpoint != nullptr && !endpoint->record.owner.empty();
}

const Gwbridge::Publication* Gwbridge::find_twin(const EndpointId& id,
                                                 const std::string& key) const {
  const EndpointTable& table = ports_.sandboxes.table();
  const SandboxEndpoint* const own = table.find(id);
  // An endpoint that is already attached takes the ports over from one that is about to leave.
  if (own == nullptr || (!is_external(id) && !own->attached())) return nullptr;
  const std::vector<std::string>& asked = own->record.endpoint.spec.ports;
  for (const SandboxEndpoint* other : table.in_namespace(key, Scope::kOverlay)) {
    const manager::Endpoint& endpoint = other->record.endpoint;
    const auto found = published_.find(endpoint.id);
    if (endpoint.id != id && found != published_.end() && endpoint.spec.ports == asked) {
      return &found->second;
    }
  }
  return nullptr;
}

Gwbridge::Publication& Gwbridge::add_publication(const EndpointId& id, Publication publication) {
  publishers_[space_key(publication.space)].insert(id);
  return published_.insert_or_assign(id, std::move(publication)).first->second;
}

void Gwbridge::publish(const EndpointId& id, const NamespaceRef& space, std::string owner,
                       std::vector<std::string> ports,
                       std::function<void(Result<std::vector<std::string>>)> done) {
  when_led(space,
           lifetime_.guard([this, id, space, owner = std::move(owner), ports = std::move(ports),
                            done = std::move(done)](const Status& led) {
             if (!led) return done(led.error().wrap("cannot publish the endpoint's ports"));
             take_ports(id, space, owner, ports, done);
           }));
}

void Gwbridge::take_ports(const EndpointId& id, const NamespaceRef& space, const std::string& owner,
                          const std::vector<std::string>& ports,
                          std::function<void(Result<std::vector<std::string>>)> done) {
  const std::string key = space_key(space);
  const manager::Endpoint* const out = way_out(key);
  if (out == nullptr)
    return done(
        conflict("cannot publish ports: the network namespace has no external connectivity"));
  if (const Publication* const twin = find_twin(id, key)) {
    return done(add_publication(id, *twin).bindings);
  }
  const manager::Network& network = *home_.book().network(out->network_id);
  const auto requests = plan_ports(ports, ground_of(network, home_.publishes_at(network), *out));
  if (!requests) return done(requests.error());
  const RelayTarget to = relayed_to(*out);
  const auto reserved = [this, id, space, to,
                         done = std::move(done)](const Result<std::vector<PortBinding>>& taken) {
    if (!taken) return done(taken.error());
    Publication& publication = add_publication(id, {space, {}, to, id});
    for (const PortBinding& binding : *taken) publication.bindings.push_back(binding.str());
    ports_changed(space);
    when_led(space, [bindings = publication.bindings, done](const Status& led) {
      if (!led) return done(led.error());
      done(bindings);
    });
  };
  home_.provide_addresses(*requests, [this, id, owner, wanted = *requests, to, reserved] {
    if (is_external(id)) ports_.host_ports.leave_unbound(id);
    ports_.host_ports.take(id, owner, wanted, to, lifetime_.guard(reserved));
  });
}

void Gwbridge::publish_again(const EndpointId& id, const NamespaceRef& space, std::string owner,
                             const std::vector<std::string>& bindings) {
  if (published_.contains(id)) return;
  const std::string key = space_key(space);
  const Publication* const twin = find_twin(id, key);
  if (twin != nullptr && twin->bindings == bindings) {
    add_publication(id, *twin);
    return;
  }
  add_publication(id, {space, bindings, {}, id});
  if (is_external(id)) ports_.host_ports.leave_unbound(id);
  std::vector<PortBinding> held;
  for (const std::string& text : bindings) {
    if (const Result<PortBinding> binding = parse_port_binding(text)) held.push_back(*binding);
  }
  ports_.host_ports.take_again(id, std::move(owner), std::move(held), {}, [](const Status& taken) {
    if (!taken)
      log::warn("gwbridge", "cannot reserve a published port again error={}",
                taken.error().message);
  });
  relay_ports(key);
  // The leg has them from its own record till all is settled.
  if (home_.way_out(key) != nullptr) ports_changed(space);
}

void Gwbridge::withdraw(const EndpointId& id) {
  const auto found = published_.find(id);
  if (found == published_.end()) return;
  const NamespaceRef space = found->second.space;
  const EndpointId reservation = found->second.reservation;
  published_.erase(found);
  const auto others = publishers_.find(space_key(space));
  others->second.erase(id);
  const auto shares = [&](const EndpointId& other) {
    return published_.at(other).reservation == reservation;
  };
  if (std::ranges::any_of(others->second, shares)) return;
  if (others->second.empty()) publishers_.erase(others);
  next_.withdrawn.push_back(reservation);
  ports_changed(space);
}

std::vector<std::string> Gwbridge::ports_of(const std::string& key) const {
  std::vector<std::string> out;
  const auto publishers = publishers_.find(key);
  if (publishers == publishers_.end()) return out;
  std::set<EndpointId> reservations;
  for (const EndpointId& id : publishers->second) {
    const Publication& publication = published_.at(id);
    if (!reservations.insert(publication.reservation).second) continue;
    out.insert(out.end(), publication.bindings.begin(), publication.bindings.end());
  }
  return out;
}

void Gwbridge::ports_changed(const NamespaceRef& space) {
  const std::string key = space_key(space);
  Space& led = spaces_[key];
  led.ref = space;
  if (led.leg) {
    led.leg->record.endpoint.ports = ports_of(key);
    put_wanted(led.leg->record);
    save_leg(*led.leg);
  } else {
    home_.egress_changed(space);
  }
  relay_ports(key);
  pass_soon(key);
}

bool Gwbridge::watch_servers(const std::string& key) {
  const auto space = spaces_.find(key);
  if (space == spaces_.end()) return false;
  const std::optional<Leg>& leg = space->second.leg;
  // The relay would hide the client's address from a policy.
  const bool allowed = leg && !leg->record.endpoint.spec.policy.published;
  std::vector<PortSpec> mappings;
  if (const auto publishers = publishers_.find(key); allowed && publishers != publishers_.end()) {
    for (const EndpointId& id : publishers->second) {
      const SandboxEndpoint* const own = ports_.sandboxes.table().find(id);
      // An upgrade must expose no server, and no container of 0.4.0 or earlier is ranked.
      if (own == nullptr || !own->record.ranked) continue;
      std::ranges::copy(relayable_mappings(own->record.endpoint), std::back_inserter(mappings));
    }
  }
  ipv4_servers_.watch(space->second.ref, mappings);
  return !mappings.empty();
}

// [::1] is led by nobody's rules: who relays it is told where to.
void Gwbridge::relay_ports(const std::string& key) {
  const bool any_address = watch_servers(key);
  const auto publishers = publishers_.find(key);
  if (publishers == publishers_.end()) return;
  const manager::Endpoint* const out = way_out(key);
  if (out == nullptr) return;
  const RelayTarget to{relayed_to(*out).addresses, any_address};
  for (const EndpointId& id : publishers->second) {
    Publication& publication = published_.at(id);
    if (publication.relayed == to) continue;
    publication.relayed = to;
    ports_.host_ports.relay(publication.reservation, to);
  }
}

}  // namespace shoal::worker
