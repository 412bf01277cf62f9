// Shares the default route, the ports and the extra hosts among the endpoints of one namespace. See
// local_networks.h.
#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "worker/host/local/local_networks.h"
#include "worker/host/local/published.h"

namespace shoal::worker {
namespace {

// Gives each mapping of a single port without a host port the one that it had before.
std::vector<std::string> with_earlier_host_ports(const EndpointShare& share) {
  std::map<std::pair<PortProtocol, PortRange>, std::set<PortRange>> assigned;
  for (const std::string& text : share.earlier_bindings) {
    const Result<PortBinding> old = parse_port_binding(text);
    if (old && !old->is_routed()) assigned[{old->protocol, old->port}].insert(old->host);
  }
  std::vector<std::string> out = share.ports;
  for (const std::string& text : out) {
    const Result<PortSpec> spec = parse_port_spec(text);
    if (spec) assigned[{spec->protocol, spec->port}].erase(spec->host.value_or(PortRange()));
  }
  for (std::string& text : out) {
    const Result<PortSpec> parsed = parse_port_spec(text);
    if (!parsed) continue;
    const PortSpec& spec = *parsed;
    std::set<PortRange>& unused = assigned[{spec.protocol, spec.port}];
    if (spec.host || unused.empty()) continue;
    const PortRange host = unused.extract(unused.begin()).value();
    text = PortBinding{spec.protocol, spec.host_ip.value_or(Ip()), host, spec.port}.str();
    if (!spec.host_ip) text.erase(0, text.find(':') + 1);
  }
  return out;
}

// Returns the earlier bindings as mappings, if plain mappings would close some of them on this
// network. The relay then serves IPv6 for an endpoint that has only IPv4.
std::optional<std::vector<std::string>> bindings_to_keep(const EndpointShare& share,
                                                         const PublishGround& ground) {
  const bool narrows = ground.default_ip != Ip();
  if (narrows && !share.connects) return std::nullopt;
  std::set<std::string> kept;
  bool closes = false;
  for (const std::string& text : share.earlier_bindings) {
    const Result<PortBinding> old = parse_port_binding(text);
    if (!old || old->is_routed()) return std::nullopt;
    if (!plan_ports({text}, ground)) continue;
    kept.insert(text);
    const bool lacks_family = old->host_ip.is_v6() && !ground.has_v6;
    closes = closes || (old->host_ip.is_unspecified() && (narrows || lacks_family));
  }
  if (!closes) return std::nullopt;
  return std::vector(kept.begin(), kept.end());
}

}  // namespace

const SandboxEndpoint* LocalNetworks::way_out(const EndpointTable::List& endpoints,
                                              std::optional<Family> family) const {
  const SandboxEndpoint* out = nullptr;
  const bool ranked =
      std::ranges::any_of(endpoints, [](const auto* each) { return each->record.ranked; });
  // The endpoint with the ports wins a tie, because its replies must not leave through a macvlan.
  const auto rank = [&](const SandboxEndpoint& local) {
    const manager::Endpoint& own = local.record.endpoint;
    const NetworkRank place{0, false, own.addresses.size() > 1, local.record.network_name};
    return std::tuple(-int64_t{own.spec.gateway_priority}, ranked && own.ports.empty(),
                      ranked ? place : NetworkRank());
  };
  for (const SandboxEndpoint* each : endpoints) {
    const SandboxEndpoint& local = *each;
    if (!leads_out(local.record.endpoint, family)) continue;
    if (out == nullptr || rank(local) < rank(*out)) out = &local;
  }
  return out;
}

void LocalNetworks::set_share(const EndpointId& id, const EndpointShare& share,
                              const Done<manager::Endpoint>& done) {
  const SandboxEndpoint* const found = ports_.sandboxes.table().find(id);
  if (found == nullptr) return done(not_found("this host has no endpoint " + id.str()));
  const manager::Endpoint& now = found->record.endpoint;
  const bool by_gwbridge = found->scope == Scope::kOverlay || needs_gwbridge(now);
  // A plugin that publishes ports itself learns them only when the endpoint is created.
  const bool moves = (by_gwbridge || !is_of_plugin(now)) &&
                     (now.spec.ports != share.ports || now.ports.empty() != share.ports.empty());
  if (!moves && now.spec.names.hosts == share.hosts && found->record.ranked == share.ranked) {
    return done(now);
  }
  const auto edit = [share, moves](Attachment& record) {
    record.ranked = share.ranked;
    record.endpoint.spec.names.hosts = share.hosts;
    if (!moves) return;
    record.endpoint.spec.ports = share.ports;
    record.endpoint.ports.clear();
  };
  const Done<manager::Endpoint> answer = unanswered_.keep(done);
  amend(id, edit, [=, this](const Result<Attachment>& record) {
    if (!record) return answer(record.error());
    if (!moves) return answer(record->endpoint);
    release_ports(id, by_gwbridge);
    gwbridge_.when_led(record->space, [=, this](const Status&) {
      if (share.ports.empty()) return answer(record->endpoint);
      std::optional<std::vector<std::string>> kept;
      if (const manager::Network* network = book_->network(record->endpoint.network_id);
          network != nullptr && !by_gwbridge) {
        const Ip default_ip = publishes_at(*network);
        PublishGround ground = ground_of(*network, default_ip, record->endpoint);
        ground.may_relay = own_relay_target(record->endpoint).any_address;
        kept = bindings_to_keep(share, ground);
      }
      publish_share(*record, kept.value_or(with_earlier_host_ports(share)), by_gwbridge, answer);
    });
  });
}

void LocalNetworks::publish_share(const Attachment& record, std::vector<std::string> ports,
                                  bool by_gwbridge, const Done<manager::Endpoint>& done) {
  const EndpointId id = record.endpoint.id;
  const auto finish = [=, this](const Result<Attachment>& amended) {
    if (amended) return done(amended->endpoint);
    release_ports(id, by_gwbridge);
    done(amended.error());
  };
  const auto store = [=, this](const Result<std::vector<std::string>>& bindings) {
    if (!bindings) return finish(bindings.error());
    const auto edit = [bindings](Attachment& each) { each.endpoint.ports = *bindings; };
    amend(id, edit, finish);
  };
  if (by_gwbridge) {
    return gwbridge_.publish(id, record.space, owner_text(record), std::move(ports), store);
  }
  if (!wanted_.contains(id)) return done(not_found("this host has no endpoint " + id.str()));
  manager::Endpoint endpoint = record.endpoint;
  endpoint.spec.ports = std::move(ports);
  reserve_ports(std::move(endpoint), [store](const Result<manager::Endpoint>& reserved) {
    if (!reserved) return store(reserved.error());
    store(reserved->ports);
  });
}

void LocalNetworks::release_ports(const EndpointId& id, bool by_gwbridge) {
  by_gwbridge ? gwbridge_.withdraw(id) : ports_.host_ports.release(id);
}

void LocalNetworks::amend(const EndpointId& id, const std::function<void(Attachment&)>& edit,
                          const Done<Attachment>& done) {
  ports_.sandboxes.amend(id, edit, lifetime_.guard([this, done](const Result<Attachment>& record) {
    refresh_kernel([this, record, done](const HostPass&) {
      if (record) {
        tell_ways_out(space_key(record->space));
        gwbridge_.review(space_key(record->space));
      }
      done(record);
    });
  }));
}

}  // namespace shoal::worker
