#include "tests/sim/cluster/judge/overlays_hold.h"

#include <algorithm>
#include <string>
#include <vector>

namespace shoal::cluster_sim::judge {
namespace {

constexpr Duration kOverlayLimit = 30s;

}  // namespace

const char* OverlaysHold::lack_of(const Client& client, HostIndex host,
                                  const worker::LocalEndpoint& endpoint) const {
  Cluster& cluster = truth_.cluster();
  const Machine& own = cluster.machine(client.host);
  const Ip& address = endpoint.addresses.front().ip;
  if (host != client.host) {
    if (own.kernel.node_of(endpoint.network, address) != cluster.machine(host).node.id)
      return "address";
    // UpdatesHold judges the transport of a network that has had an update.
    const NetworkFacts& network = truth_.history().networks().at(endpoint.network);
    if (own.kernel.is_encrypted(endpoint.network)
            ? !has_key(own, cluster.machine(host))
            : network.is_encrypted() && !network.was_updated())
      return "key";
  }
  std::string name = endpoint.name;
  if (const Standalone* const owner = containers_.owner_of(host, endpoint)) {
    const containers::Container& record = containers_.stored(*owner)->record.container;
    if (record.status().renaming()) return nullptr;  // It may have either name.
    name = record.spec().name();
  }
  // As in Docker, a client on several networks gets the answer of the first that has the name.
  const auto answers = [&](const Ip& ip) {
    return ip == address || !endpoint.addresses.front().contains(ip);
  };
  const std::vector<Ip> answer = own.data_plane.resolve(*client.space, name);
  return std::ranges::any_of(answer, answers) ? nullptr : "name";
}

void OverlaysHold::compare(const Client& client, HostIndex host) {
  for (const auto& [id, endpoint] : truth_.cluster().machine(host).kernel.local) {
    if (endpoint.network != client.network) continue;
    ++compared_;
    const char* const lack = lack_of(client, host, endpoint);
    if (lack == nullptr) continue;
    // Skip an endpoint that is being removed.
    const auto stored = truth_.history().endpoints().find(id);
    if (stored == truth_.history().endpoints().end()) continue;
    if (const manager::TaskId& task = stored->second.task_id; !task.empty()) {
      const Life* const life = truth_.life_of(task);
      if (life == nullptr || !life->serves || !life->task->wanted()) continue;
    }
    std::optional<Exception> exception;
    if (truth_.host(client.host).unproven || truth_.host(host).unproven) {
      exception = Exception::kPossibleClone;
    }
    if (truth_.are_strangers(client.host, host)) exception = Exception::kOutdatedKeys;
    if (truth_.disorder()) exception = truth_.disorder();
    const Instant event = std::max(truth_.host(client.host).changed, truth_.host(host).changed);
    if (!pairs_.overdue({client.host, id}, event, kOverlayLimit, exception)) continue;
    const Ip& address = endpoint.addresses.front().ip;
    const auto [other, rival] = receiver_of(truth_.cluster(), client.host, client.network, address);
    if (rival != nullptr && !truth_.history().endpoints().contains(rival->id)) {
      verdicts_.violation("address/earlier-lease-wins",
                          host_name(client.host) + " sends " + address.str() + " to " +
                              host_name(other) + ", and not to " + host_name(host));
      continue;
    }
    verdicts_.violation(
        std::string("overlay/no-") + lack + "/" + truth_.trouble_between(client.host, host),
        "an endpoint on " + host_name(client.host) + " lacks the " + lack + " of " + endpoint.name +
            " on " + host_name(host));
  }
}

// The peer's daemon has had the time to ask the leader since the removal.
bool OverlaysHold::knows_of_removal(HostIndex peer, HostIndex removed) const {
  const HostTruth& own = truth_.host(peer);
  const NodeFacts& node = *truth_.host(removed).node;
  if (own.managed.ended < node.member.ended) return false;
  return !truth_.cluster().catalogue(peer)->nodes().contains(node.stored.id) ||
         (own.contact == Contact::kLeader && own.managed.age(truth_.now()) >= kOverlayLimit &&
          truth_.trouble_of_managers().empty());
}

void OverlaysHold::check_removal(HostIndex peer, HostIndex removed) {
  if (!knows_of_removal(peer, removed)) return;
  verdicts_.saw("a peer knows of a removal");
  const Machine& own = truth_.cluster().machine(peer);
  const NodeId& node = truth_.host(removed).node->stored.id;
  const bool key = own.data_plane.tunnel_peers.contains(node);
  bool route = false;
  for (const worker::RemoteEndpoint& remote : own.kernel.remote) route |= remote.node == node;
  if (!key && !route) return;
  const auto exception = truth_.disorder();
  if (!removals_.overdue({peer, removed}, truth_.host(peer).changed, kOverlayLimit, exception))
    return;
  const std::string kept = key ? "key" : "route";
  verdicts_.violation(
      "overlay/removed-node-keeps-" + kept,
      host_name(peer) + " still has a " + kept + " for the removed node " + host_name(removed));
}

std::optional<Exception> OverlaysHold::excuse_for(HostIndex host, const EndpointId& id,
                                                  HostIndex rival) const {
  const HostTruth& own = truth_.host(host);
  if (own.node->removed()) return Exception::kRemovedOwner;
  if (truth_.history().endpoints().contains(id)) return std::nullopt;
  if (truth_.disorder()) return truth_.disorder();
  const bool hears = truth_.host(rival).healthy() && truth_.reaches(host, rival) &&
                     !truth_.are_strangers(host, rival);
  const bool informed = hears || own.managed.age(truth_.now()) >= kTimeToLearn;
  return own.healthy() && informed ? std::nullopt : std::optional(Exception::kUninformedLoser);
}

void OverlaysHold::check_addresses() {
  std::map<std::pair<NetworkId, Ip>, std::pair<HostIndex, EndpointId>> owners;
  for (HostIndex host = 0; host < truth_.hosts().size(); ++host) {
    for (const auto& [id, endpoint] : truth_.cluster().machine(host).kernel.local) {
      const auto [owner, is_first] =
          owners.try_emplace({endpoint.network, endpoint.addresses.front().ip}, host, id);
      if (is_first) continue;
      const auto& [first, first_id] = owner->second;
      verdicts_.saw("two leases have one address");
      std::optional<Exception> exception = truth_.excuse_for(owner->first.second);
      if (!exception) exception = excuse_for(host, id, first);
      if (!exception) exception = excuse_for(first, first_id, host);
      if (!addresses_.overdue(owner->first, kLongAgo, kOverlayLimit, exception)) continue;
      verdicts_.violation("address/two-endpoints", "endpoints on " + host_name(first) + " and " +
                                                       host_name(host) + " have the address " +
                                                       owner->first.second.str());
    }
  }
}

void OverlaysHold::check() {
  for (HostIndex own = 0; own < truth_.hosts().size(); ++own) {
    if (!truth_.host(own).healthy()) continue;
    const std::vector<Client> clients = clients_inside(truth_.cluster(), own);
    for (HostIndex other = 0; other < truth_.hosts().size(); ++other) {
      const NodeFacts& node = *truth_.host(other).node;
      if (node.removed() && !node.rewound) check_removal(own, other);
      if (!truth_.host(other).healthy() || !truth_.reaches(own, other)) continue;
      for (const Client& client : clients) compare(client, other);
    }
  }
  check_addresses();
  if (compared_ > 0) verdicts_.saw("two endpoints are compared", std::exchange(compared_, 0));
  pairs_.end_round();
  removals_.end_round();
  addresses_.end_round();
}

}  // namespace shoal::cluster_sim::judge
