#include "tests/sim/cluster/judge/traffic_finds_life.h"

#include <algorithm>
#include <map>

#include "tests/sim/cluster/judge/specs.h"

namespace shoal::cluster_sim::judge {
namespace {

constexpr Duration kTrafficLimit = 15s;

bool has_ingress_lease(const Truth& truth, HostIndex host) {
  const NodeId& node = truth.host(host).node->stored.id;
  return std::ranges::any_of(truth.history().endpoints(), [&node](const auto& each) {
    return each.second.node_id == node && each.second.spec.name.starts_with("ingress-");
  });
}

// Whether the tables of `peer` still lead to an address that `host` has left.
bool has_former_address_of(const Truth& truth, HostIndex peer, HostIndex host) {
  const NodeId& node = truth.cluster().machine(host).node.id;
  for (const worker::RemoteEndpoint& remote : truth.cluster().machine(peer).kernel.remote) {
    if (remote.node == node) return remote.vtep != truth.host(host).address;
  }
  return false;
}

}  // namespace

void TrafficFindsLife::note_known_ends(HostIndex host) {
  for (const auto& [key, each] : truth_.cluster().catalogue(host)->withdrawn().all()) {
    if (each.confirmed && each.has_ended()) ++known_ends_[{host, key.second}];
  }
}

// Between two checks, a host has had the time to store what it knows.
bool TrafficFindsLife::knows_end_of(HostIndex host, const Life& life) const {
  const auto known = known_ends_.find({host, life.task->stored.id});
  if (known != known_ends_.end() && known->second > 1) return true;
  return life.task->stored.is_over() && truth_.now() - life.ended >= kTimeToLearn &&
         truth_.host(host).managed.age(truth_.now()) >= kTimeToLearn;
}

bool TrafficFindsLife::knows_of(HostIndex host, const Life& life) const {
  const manager::Task& task = life.task->stored;
  if (truth_.cluster().catalogue(host)->backend(task.service_id, task.id) != nullptr) return true;
  return life.task->wanted() && life.task->reported &&
         life.started + kTimeToLearn <= truth_.now() &&
         truth_.host(host).managed.age(truth_.now()) >= kTimeToLearn;
}

const Life* TrafficFindsLife::usable_task(HostIndex host,
                                          const std::vector<const Life*>& serving) const {
  const Life* found = nullptr;
  for (const Life* life : serving) {
    if (!truth_.reaches(host, life->host) || !knows_of(host, *life)) continue;
    if (truth_.host(life->host).programs) return life;
    // The data plane speaks for a daemon that is down, but cannot follow a host that moves.
    if (truth_.cluster().data_plane(life->host).runs() &&
        !has_former_address_of(truth_, life->host, host)) {
      found = life;
    }
  }
  return found;
}

std::optional<Exception> TrafficFindsLife::exception_for(const Attempt& attempt, const Life& target,
                                                         Delivery delivery) const {
  const HostIndex own = attempt.client.host;
  const HostTruth& host = truth_.host(target.host);
  if (truth_.disorder()) return truth_.disorder();
  if (truth_.are_strangers(own, target.host) || truth_.are_strangers(own, attempt.alive.host)) {
    return Exception::kOutdatedKeys;
  }
  if (truth_.host(own).unproven || (host.unproven && host.powered))
    return Exception::kPossibleClone;
  if (!attempt.client.address) {
    const bool helpless = !truth_.host(own).managed.holds() && !has_ingress_lease(truth_, own);
    return helpless ? std::optional(Exception::kNoLease) : std::nullopt;
  }
  if (!host.powered) return std::nullopt;
  const KernelTables& here = truth_.cluster().machine(own).kernel;
  const KernelTables& there = truth_.cluster().machine(target.host).kernel;
  if (target.serves && here.disagrees_with(there, attempt.client.network) &&
      !(truth_.is_informed(own) && truth_.is_informed(target.host))) {
    return Exception::kLaggingNode;
  }
  if (!truth_.reaches(own, target.host)) {
    if (!truth_.hears_of(own, target.host)) return std::nullopt;
    if (attempt.way == Way::kTaskList && target.serves) return Exception::kListOfAllTasks;
    const bool checked = truth_.cluster().machine(own).checks_paths && host.programs;
    if (!checked) return Exception::kUncheckedPath;
  }
  if (truth_.ended_unobserved(target) && !knows_end_of(own, target)) {
    return Exception::kUnobservedExit;
  }
  if (target.serves && !host.programs && delivery != Delivery::kNoAddress)
    return Exception::kFrozenPeer;
  return std::nullopt;
}

std::string TrafficFindsLife::circumstance(const Attempt& attempt, const Life& target,
                                           Delivery delivery) const {
  const HostIndex own = attempt.client.host;
  if (!attempt.client.address)
    return truth_.host(own).boots > 0 ? "mesh-closed-after-reboot" : "mesh-closed";
  // The circumstance may have ended while the clock ran.
  const bool no_quorum = truth_.quorum().age(truth_.now()) <= kTrafficLimit;
  const std::string managers = no_quorum ? "no-quorum" : truth_.trouble_of_managers();
  if (delivery == Delivery::kNoAddress)
    return "no-backend/" + first_of({managers, truth_.trouble_of(own)});
  if (!truth_.host(target.host).powered) return "dead-host";
  if (!truth_.hears_of(own, target.host)) return "partition";
  // After a pause of its daemon, a host's ended tasks come back into use with its live ones.
  const bool paused = truth_.host(target.host).paused.ended >= truth_.now() - kTrafficLimit;
  if ((target.serves || paused) && !truth_.reaches(own, target.host)) return "broken-path";
  if (delivery == Delivery::kWrongTransport) return "wrong-transport";
  if (target.serves)
    return (delivery == Delivery::kNoKey ? "no-key/" : "no-route/") +
           truth_.trouble_between(own, target.host);
  const worker::Catalogue* const known = truth_.cluster().catalogue(target.host);
  const bool forgotten = known != nullptr && !known->tasks().contains(target.task->stored.id) &&
                         truth_.host(target.host).changed > target.ended;
  if (forgotten && truth_.host(own).cut_off.holds() && truth_.host(own).changed > target.ended)
    return "ended-task/forgotten-by-its-host";
  // Once the managers know of the end, only the client's node can be behind.
  const bool listed = target.task->wanted() && target.task->reported;
  return "ended-task/" +
         first_of({no_quorum ? managers : "", listed ? truth_.trouble_of(target) : "",
                   truth_.trouble_of(own), managers});
}

void TrafficFindsLife::failed(const Attempt& attempt, const Ip& address, Delivery delivery) {
  const Life* const owner = truth_.life_at(address);
  const Life& target = owner != nullptr ? *owner : attempt.alive;
  const HostIndex own = attempt.client.host;
  const manager::Service& service = attempt.service.stored;
  const Instant event = std::max(truth_.host(own).changed, truth_.host(target.host).changed);
  const Duration delay = target.runs() && !target.serves
                             ? truth_.cluster().shape().warm_up + health_check_delay(service.spec)
                             : 0s;
  if (!clocks_.overdue({own, service.id, attempt.way, address, truth_.reaches(own, target.host)},
                       event, kTrafficLimit + delay, exception_for(attempt, target, delivery))) {
    return;
  }
  verdicts_.violation(
      "traffic/" + circumstance(attempt, target, delivery),
      "requests from " + host_name(own) + " to " + service.spec.name + " through " +
          describe(attempt.way) + " still fail although " + attempt.alive.name +
          " serves: " + describe(delivery) +
          (owner != nullptr ? " (" + address.str() + " of " + owner->name + ")" : ""));
}

void TrafficFindsLife::send(const Attempt& attempt) {
  Cluster& cluster = truth_.cluster();
  const std::vector<Ip> addresses =
      destinations(cluster, attempt.client, attempt.service.stored, attempt.way);
  if (addresses.empty()) failed(attempt, Ip(), Delivery::kNoAddress);
  for (const Ip& address : addresses) {
    Delivery delivery = deliver(cluster, attempt.client, address);
    if (delivery == Delivery::kAnswered) {
      if (truth_.life_at(address)->task->stored.service_id == attempt.service.stored.id) continue;
      delivery = Delivery::kRefused;
    }
    retry(cluster, attempt.client, delivery);
    failed(attempt, address, delivery);
  }
}

void TrafficFindsLife::check() {
  std::map<manager::ServiceId, std::vector<const Life*>> serving;
  for (const Life* life : truth_.running()) {
    if (life->serves && !life->node->removed())
      serving[life->task->stored.service_id].push_back(life);
  }
  std::map<Way, uint64_t> sent;
  for (HostIndex host = 0; host < truth_.hosts().size(); ++host) {
    if (!truth_.host(host).healthy()) continue;
    note_known_ends(host);
    std::vector<Client> clients = clients_inside(truth_.cluster(), host);
    clients.push_back(client_outside(truth_.cluster(), host));
    for (const auto& [id, tasks] : serving) {
      const ServiceFacts& service = truth_.history().services().at(id);
      if (service.removed || service.stored.is_job()) continue;
      const Life* const alive = usable_task(host, tasks);
      if (alive == nullptr) continue;
      for (const Client& client : clients) {
        for (const Way way : ways_to(service.stored, client)) {
          ++sent[way];
          send({client, service, *alive, way});
        }
      }
    }
  }
  for (const auto& [way, count] : sent) verdicts_.saw("a client uses " + describe(way), count);
  clocks_.end_round();
}

}  // namespace shoal::cluster_sim::judge
