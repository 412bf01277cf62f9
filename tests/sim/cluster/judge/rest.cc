#include "tests/sim/cluster/judge/rest.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/judge/specs.h"

namespace shoal::cluster_sim::judge {
namespace {

// The cluster is at rest when nothing is wrong and nothing is written for this long.
constexpr Duration kQuietTime = 20s;

using Unrest = std::optional<Violation>;

// Such a service keeps getting new tasks, as its user has asked.
bool never_rests(const Truth& truth, const ServiceFacts& service) {
  return !service.removed &&
         (service.stored.schedule || truth.lacks_image(service) || truth.exits_by_itself(service));
}

// A recovered cluster may have no record of a sole replica whose volume has files on several hosts.
bool may_await_a_choice(const Truth& truth, const manager::ServiceSpec& spec) {
  if (spec.replicas != 1 || truth.history().last_recovery() == kLongAgo) return false;
  size_t copies = 0;
  for (HostIndex host = 0; host < truth.hosts().size(); ++host) {
    const HostVolumes& volumes = truth.cluster().machine(host).containerd.volumes;
    if (volumes.find(named_volume_of(spec)) != nullptr) ++copies;
  }
  return copies > 1 && waits_for_its_nodes(spec);
}

// Returns how many tasks the nodes have a place for. With waiting slots or reservations, that
// depends on where earlier tasks ran, so the result is a lower bound.
size_t places_for(const Truth& truth, const ServiceFacts& service) {
  const manager::ServiceSpec& spec = service.stored.spec;
  size_t nodes = 0;
  for (HostIndex host = 0; host < truth.hosts().size(); ++host) {
    if (truth.fits(service, host)) {
      ++nodes;
    } else if (waits_for_its_nodes(spec) && truth.host(host).node->changed != kLongAgo) {
      return 0;
    }
  }
  if (service.stored.is_global() || nodes == 0) return nodes;
  if (may_await_a_choice(truth, spec)) return 0;
  const size_t each =
      spec.task.reserved == manager::Resources() ? spec.task.placement.most_per_node : 1;
  return each == 0 ? spec.replicas : std::min<size_t>(spec.replicas, nodes * each);
}

Unrest unrest_of_port(const Truth& truth, const manager::Service& service, size_t tasks) {
  const uint16_t port = service.ports.front().published;
  for (HostIndex host = 0; host < truth.hosts().size(); ++host) {
    if (!truth.host(host).node->member.holds()) continue;
    const std::vector<Ip> backends = truth.cluster().machine(host).kernel.backends(port);
    for (const Ip& backend : backends) {
      std::string failure = send_request_to(truth.cluster(), host, backend);
      if (failure.empty()) continue;
      return Violation{"request-fails", failure.append(", so a request to " + service.spec.name +
                                                       " fails on " + host_name(host))};
    }
    if (std::set(backends.begin(), backends.end()).size() != tasks) {
      return Violation{"task-unused",
                       host_name(host) + " does not use every task of " + service.spec.name};
    }
  }
  return std::nullopt;
}

Unrest unrest_of_service(const Truth& truth, const ServiceFacts& service) {
  const manager::Service& stored = service.stored;
  const std::string& name = stored.spec.name;
  size_t running = 0;
  for (const Life* life : truth.running()) {
    if (life->task->stored.service_id != stored.id || life->node->removed()) continue;
    ++running;
    if (!life->task->wanted() || !life->task->reported) {
      return Violation{"task-unknown", "the managers do not know that " + life->name + " runs"};
    }
  }
  if (service.removed) return std::nullopt;
  if (stored.is_job()) {
    return service.open.empty() ? Unrest() : Violation{"job-goes-on", name + " has not ended"};
  }
  const size_t places = places_for(truth, service);
  const size_t least = truth.may_restart(service) ? places : 0;
  const size_t most = stored.is_global() ? truth.hosts().size() : stored.spec.replicas;
  if (running < least || running > most) {
    return Violation{
        running < least ? "too-few-tasks" : "too-many-tasks",
        name + " runs " + std::to_string(running) + " of " + std::to_string(places) + " tasks"};
  }
  const bool updating = stored.update.state == manager::UpdateState::kUpdating ||
                        stored.update.state == manager::UpdateState::kRollingBack;
  if (updating && (stored.is_global() ? places > 0 : places == most)) {
    return Violation{"update-goes-on",
                     "the update of " + name + " has not ended: " + stored.update.message};
  }
  return stored.has_ingress() ? unrest_of_port(truth, stored, running) : std::nullopt;
}

// The leases of containers and namespaces match the host's interfaces. Only a container that waits
// for its restart has a lease without an interface.
Unrest unrest_of_leases(const Truth& truth, HostIndex host) {
  Machine& machine = truth.cluster().machine(host);
  const auto& leases = truth.history().endpoints();
  for (const auto& [id, interface] : machine.kernel.local) {
    if (leases.contains(id)) continue;
    return Violation{"interface-without-lease",
                     interface.name + " on " + host_name(host) + " has no lease"};
  }
  for (const auto& [id, lease] : leases) {
    const std::string& name = lease.spec.name;
    if (lease.node_id != machine.node.id || !lease.task_id.empty() || name.starts_with("ingress-"))
      continue;
    const Container* const owner = machine.containerd.find(lease.spec.names.hostname);
    const bool attached = machine.kernel.local.contains(id);
    if (!attached && (owner == nullptr || !owner->is_listed_as_restarting())) {
      return Violation{"lease-left-over", name + " on " + host_name(host) + " still has a lease"};
    }
    if (owner == nullptr) continue;
    const std::string& wanted = owner->record.container.spec().name();
    if (name != wanted) {
      return Violation{"lease-has-another-name", "an endpoint of " + wanted + " has another name"};
    }
  }
  return std::nullopt;
}

Unrest unrest_of_network(const Truth& truth, const NetworkFacts& network) {
  if (network.removed || !network.was_updated()) return std::nullopt;
  const std::string& name = network.stored.spec.name;
  if (network.stored.update.is_running()) {
    return Violation{"network-update-goes-on", "the update of " + name + " has not ended"};
  }
  for (HostIndex host = 0; host < truth.hosts().size(); ++host) {
    if (!truth.host(host).node->member.holds() ||
        truth.cluster().machine(host).kernel.uses_only(network.stored.id, network.is_encrypted())) {
      continue;
    }
    return Violation{"wrong-transport", host_name(host) + " uses another transport for " + name};
  }
  return std::nullopt;
}

Unrest unrest_of_host(const Truth& truth, HostIndex host, const ManagerDaemon& leader,
                      uint64_t committed) {
  const NodeFacts& node = *truth.host(host).node;
  if (!node.member.holds()) return std::nullopt;
  if (leader.state_of(node.stored) != manager::NodeState::kReady) {
    return Violation{"node-not-ready", host_name(host) + " is not ready"};
  }
  const ManagerDaemon* const own = truth.cluster().manager(host);
  if ((own != nullptr) != (node.stored.spec.role == manager::Role::kManager)) {
    return Violation{"wrong-role", host_name(host) + " has not taken on its role"};
  }
  if (own != nullptr && own->store().applied_index() < committed) {
    return Violation{"manager-behind", "the manager on " + host_name(host) + " is behind"};
  }
  for (const auto& [id, container] : truth.cluster().machine(host).containerd.containers) {
    if (container.is_standalone() || leader.store().task(container.task) != nullptr) continue;
    if (never_rests(truth, truth.history().service_of(truth.history().task(container.task))))
      continue;
    return Violation{"container-left-over", container.record.container.spec().name() +
                                                " is left over on " + host_name(host)};
  }
  return unrest_of_leases(truth, host);
}

// `committed` is the last entry at the time of the previous call.
Unrest find_unrest(const Truth& truth, uint64_t committed) {
  const ManagerDaemon* const leader = truth.cluster().leader();
  if (leader == nullptr) return Violation{"no-leader", "there is no leader"};
  for (HostIndex host = 0; host < truth.hosts().size(); ++host) {
    if (Unrest unrest = unrest_of_host(truth, host, *leader, committed)) return unrest;
  }
  for (const auto& [id, network] : truth.history().networks()) {
    if (Unrest unrest = unrest_of_network(truth, network)) return unrest;
  }
  bool may_change = false;
  for (const auto& [id, service] : truth.history().services()) {
    if (never_rests(truth, service)) {
      may_change = true;
    } else if (Unrest unrest = unrest_of_service(truth, service)) {
      return unrest;
    }
  }
  if (may_change || committed == truth.history().index()) return std::nullopt;
  return Violation{"store-changes", "the store still changes"};
}

}  // namespace

bool expect_rest(const Truth& truth, Verdicts& verdicts, Duration timeout) {
  const Instant deadline = truth.now() + timeout;
  for (Instant quiet_since = truth.now(); truth.now() - quiet_since < kQuietTime;) {
    const uint64_t committed = truth.history().index();
    truth.cluster().world().run_for(Truth::kInterval);
    const Unrest unrest = find_unrest(truth, committed);
    if (!unrest) continue;
    quiet_since = truth.now();
    if (quiet_since <= deadline) continue;
    verdicts.violation("rest/" + unrest->kind,
                       "the cluster does not come to rest: " + unrest->text);
    return false;
  }
  return true;
}

}  // namespace shoal::cluster_sim::judge
