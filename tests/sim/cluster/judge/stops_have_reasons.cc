#include "tests/sim/cluster/judge/stops_have_reasons.h"

#include "tests/sim/cluster/judge/specs.h"

namespace shoal::cluster_sim::judge {
namespace {

// A fault's effects may appear this long after its end: a deadline expires, or TCP still backs off.
constexpr Duration kAftermath = 30s;
// Two silent nodes may well both be dead.
constexpr size_t kFewestOfMost = 3;

}  // namespace

StopsHaveReasons::Standing StopsHaveReasons::standing_of(HostIndex index) const {
  const HostTruth& host = truth_.host(index);
  const Instant now = truth_.now();
  const Duration hold = truth_.history().eviction_hold();
  if (host.cut_off.ended >= now - kAftermath && now - host.cut_off.began >= hold)
    return Standing::kLost;
  if (host.unheard.ended < now - kAftermath) {
    if (truth_.heavy_loss().ended >= now - kAftermath) return Standing::kHeardThroughLoss;
    if (host.daemon_works && truth_.missed_removal(index)) return Standing::kLockedOut;
    return truth_.history().last_removal() + 2 * kAftermath >= now ? Standing::kHeardAfterRemoval
                                                                   : Standing::kHeard;
  }
  size_t members = 0;
  size_t together = 0;
  for (const HostTruth& other : truth_.hosts()) {
    if (!other.node->member.holds()) continue;
    ++members;
    const Period& down = other.node->down;
    const bool was_up = other.unheard.began == other.silent.began &&
                        (!down.holds() || down.began > other.silent.began);
    if (other.silent.holds() && other.silent.began == host.unheard.began && was_up) ++together;
  }
  const bool most = together >= kFewestOfMost && 2 * together > members;
  return most && host.silent.holds() ? Standing::kSilentWithMost : Standing::kLost;
}

void StopsHaveReasons::applied(const std::vector<manager::Change>& changes) {
  for (const manager::Change& change : changes) {
    const auto* const task = std::get_if<manager::Task>(&change.object);
    const Life* const life = task == nullptr ? nullptr : truth_.life_of(task->id);
    if (life == nullptr) continue;
    if (life->task->wanted()) {
      decided_.erase(task->id);
    } else if (!decided_.contains(task->id)) {
      const ServiceFacts& service = truth_.history().service_of(*life->task);
      decided_[task->id] = {standing_of(life->host), service.stored.spec.replicas == 1};
    }
  }
}

const char* StopsHaveReasons::plain_reason(const Life& life) const {
  const TaskFacts& task = *life.task;
  const ServiceFacts& service = truth_.history().service_of(task);
  const NodeFacts& node = *life.node;
  // A host that leaves while its containerd is away stops its tasks only later.
  if (truth_.cluster().machine(life.host).node.id != node.stored.id) return "its host's leave";
  if (task.wanted()) return nullptr;
  if (task.stored.revision != service.stored.revision || service.revised > task.created)
    return "an update";
  if (service.removed || service.shrunk >= task.created) return "fewer replicas";
  if (service.stopped.ended >= task.created) return "a move";
  if (node.drained.ended >= task.created) return "a drain";
  if (node.removed()) return "its node's removal";
  if (!meets_constraints(service.stored.spec, node.stored) ||
      (node.changed >= task.told_to_stop &&
       !service.stored.spec.task.placement.constraints.empty())) {
    return "a constraint";
  }
  if (task.extra) return "being extra";
  // Such a task has had no clients. The end of a drain cancels its successors, for example.
  if (!task.reported) return "a start that was never reported";
  return nullptr;
}

void StopsHaveReasons::stopping(const Life& life, const Container& container) {
  const TaskFacts& task = *life.task;
  // A task may still start after the managers have canceled it.
  if (!container.serves(truth_.now()) || task.told_to_stop < container.serves_from) return;
  const auto accept = [this](const std::string& reason) {
    verdicts_.saw("a task is stopped for " + reason);
  };
  const auto refuse = [&](const std::string& circumstance) {
    verdicts_.violation("stop/" + circumstance,
                        "a serving task is stopped without a reason: " + life.name);
  };
  if (task.astray) return verdicts_.excuse(Exception::kSplitCluster);
  if (task.rewound && task.deleted) return verdicts_.excuse(Exception::kNewerTask);
  // The node carries out an order from before the recovery, of which it has not heard yet.
  if (task.revived > truth_.host(life.host).session.began) {
    return verdicts_.excuse(Exception::kNewerTask);
  }
  if (const char* const reason = plain_reason(life)) return accept(reason);
  if (truth_.split().ended >= truth_.now() - kAftermath) {
    return verdicts_.excuse(Exception::kSplitCluster);
  }

  const HostTruth& host = truth_.host(life.host);
  const bool troubled = !host.healthy() || host.changed + kAftermath >= truth_.now();
  // A node may give up a start that it cannot complete. No client has been sent to that task.
  if (troubled && !task.reported) return accept("a start that was never reported");
  const bool checked = health_check_delay(truth_.history().service_of(task).stored.spec) > 0s;
  // A node that reaches no manager acts on its own.
  if (task.wanted() || (checked && !host.disk_works && host.contact != Contact::kLeader)) {
    return refuse(troubled && checked ? "health-check-on-unhealthy-host" : "still-wanted");
  }
  if (truth_.history().moves_back(task)) return accept("being extra");
  const TaskFacts* const successor = truth_.history().successor_of(task);
  if (successor == nullptr) return refuse("no-successor");
  const Decision& decision = decided_.at(task.stored.id);
  if (successor->extra && decision.only_replica) return accept("its extra task");
  switch (decision.standing) {
    case Standing::kHeard:
      return refuse("node-was-heard");
    case Standing::kHeardThroughLoss:
      return verdicts_.excuse(Exception::kHeavyLoss);
    case Standing::kHeardAfterRemoval:
      return refuse("after-a-removal");
    case Standing::kLockedOut:
      return verdicts_.excuse(Exception::kOutdatedKeys);
    case Standing::kSilentWithMost:
      return refuse("most-nodes-silent");
    case Standing::kLost:
      return accept("a fault of its node");
  }
}

}  // namespace shoal::cluster_sim::judge
