#include "tests/sim/cluster/judge/outages.h"

#include <algorithm>
#include <utility>

#include "tests/sim/cluster/judge/specs.h"

namespace shoal::cluster_sim::judge {

bool Outages::gets_traffic(const Life& life) const {
  const HostTruth& own = truth_.host(life.host);
  if (!life.serves || life.node->removed()) return false;
  const manager::Task& task = life.task->stored;
  for (HostIndex host = 0; host < truth_.hosts().size(); ++host) {
    if (!truth_.host(host).healthy() || truth_.host(host).cut_off.holds()) continue;
    // A host that reaches the managers is not lost, and its own clients still reach the task.
    if (own.cut_off.holds() && !truth_.passes(host, life.host, kDataPort)) continue;
    const worker::Catalogue& known = *truth_.cluster().catalogue(host);
    if (known.service(task.service_id) == nullptr
            ? life.task->wanted()
            : known.backend(task.service_id, task.id) != nullptr) {
      return true;
    }
  }
  return false;
}

std::optional<HostIndex> Outages::fitting_host(const ServiceFacts& service) const {
  std::optional<HostIndex> found;
  for (HostIndex host = 0; host < truth_.hosts().size(); ++host) {
    const HostTruth& each = truth_.host(host);
    if (!each.healthy() || !each.managed.holds() || !truth_.fits(service, host)) continue;
    if (!found || each.contact < truth_.host(*found).contact) found = host;
  }
  return found;
}

Outage::Cause Outages::cause_of(const Life& life) const {
  using enum Outage::Cause;
  const TaskFacts& task = *life.task;
  if (task.wanted() || life.died) return kDeath;
  const ServiceFacts& service = truth_.history().service_of(task);
  const NodeFacts& node = *life.node;
  if (node.removed()) return kDeath;
  if (task.stored.desired == manager::TaskState::kRemove && service.shrunk >= task.created) {
    return kScaleDown;
  }
  if (node.drained.ended >= task.told_to_stop) return kDrain;
  if (task.stored.revision == service.stored.revision && service.revised < task.told_to_stop) {
    return meets_constraints(service.stored.spec, node.stored) ? kDeath : kOtherChange;
  }
  const manager::ServiceSpec& spec = service.stored.spec;
  const bool back = service.stored.update.state >= manager::UpdateState::kRollingBack;
  const manager::UpdateOrder order = (back ? spec.rollback : spec.update).order;
  return order == manager::UpdateOrder::kStartFirst ? kStartFirstUpdate : kOtherChange;
}

// If one of the last tasks has died, the operator's change alone did not take the service down.
Outage Outages::begin(const ServiceFacts& service, const std::vector<const Life*>& served) const {
  const Life* const last =
      std::ranges::min(served, {}, [this](const Life* each) { return cause_of(*each); });
  const HostTruth& host = truth_.host(last->host);
  return {&service, last, cause_of(*last), truth_.now(), host.healthy() && host.managed.holds()};
}

std::vector<Outage> Outages::find() {
  std::map<manager::ServiceId, std::vector<const Life*>> serving;
  for (const Life* life : truth_.running()) {
    if (gets_traffic(*life)) serving[life->task->stored.service_id].push_back(life);
  }
  std::vector<Outage> found;
  for (const auto& [id, service] : truth_.history().services()) {
    State& state = states_[id];
    const bool unwanted =
        service.removed || (!service.stored.is_global() && service.stored.spec.replicas == 0);
    if (unwanted || service.stored.is_job()) {
      state = {};
    } else if (serving.contains(id)) {
      state = {std::move(serving[id]), std::nullopt};
    } else if (!state.serving.empty()) {
      Outage outage = state.outage ? *state.outage : begin(service, state.serving);
      // A stop-first update may wait for its old task, but only until that has ended.
      const bool waited = outage.cause == Outage::Cause::kOtherChange && !outage.last->runs();
      if (waited || truth_.last_death(service) > outage.began) outage.cause = Outage::Cause::kDeath;
      state.outage = outage;
      if (truth_.may_restart(service) && !service.lasting_storage && fitting_host(service)) {
        found.push_back(outage);
      }
    }
  }
  return found;
}

Instant Outages::last_event(const Outage& outage) const {
  const ServiceFacts& service = *outage.service;
  Instant last = std::max({service.changed, truth_.last_death(service), truth_.quorum().began,
                           truth_.host(outage.last->host).changed});
  for (const auto& [id, task] : service.open) {
    const HostTruth& host = truth_.host(truth_.host_of(*task));
    last = std::max({last, host.changed, host.node->changed});
    // Such a task is not known to have died, and may serve clients that the managers cannot see.
    const Life* const life = truth_.life_of(id);
    const bool in_doubt = life != nullptr && (host.contact == Contact::kFaint ||
                                              (host.contact == Contact::kGossip && life->serves));
    if (!in_doubt || !task->wanted()) continue;
    last = std::max(last,
                    std::min(truth_.now(), host.cut_off.began + truth_.history().eviction_hold()));
  }
  return last;
}

Duration Outages::configured_delay(const Outage& outage) const {
  const manager::ServiceSpec& spec = outage.service->stored.spec;

  return spec.task.restart.delay + truth_.cluster().shape().warm_up + health_check_delay(spec) +
         (outage.last->task->wanted() ? 0s : stop_grace_period(spec));
}

std::optional<Exception> Outages::exception_for(const Outage& outage) const {
  const ServiceFacts& service = *outage.service;
  if (truth_.disorder()) return truth_.disorder();
  if (truth_.lacks_image(service) || truth_.exits_by_itself(service))
    return Exception::kBrokenImage;
  size_t unobserved = 0;
  for (const auto& [id, task] : service.open) {
    const Life* const life = truth_.life_of(id);
    if (task->wanted() && life != nullptr && truth_.ended_unobserved(*life)) ++unobserved;
  }
  if (service.stored.is_global() || unobserved < service.stored.spec.replicas) return std::nullopt;
  return Exception::kUnobservedExit;
}

std::string Outages::circumstance(const Outage& outage) const {
  std::string kept;
  std::string successor;
  std::string stopping;
  for (const auto& [id, task] : outage.service->open) {
    const Life* const life = truth_.life_of(id);
    const HostIndex host = truth_.host_of(*task);
    const std::string trouble =
        life != nullptr ? truth_.trouble_of(*life) : truth_.trouble_of(host);
    if (trouble.empty()) continue;
    if (!task->wanted()) {
      if (!truth_.host(host).node->down.holds()) stopping = "node-cannot-stop-it";
    } else if (life == nullptr) {
      successor = "successor-" + trouble;
    } else if (kept.empty() || !truth_.ended_unobserved(*life)) {
      kept = trouble;
    }
  }
  const std::optional<HostIndex> fitting = fitting_host(*outage.service);
  return first_of({truth_.trouble_of_managers(), kept, stopping, successor,
                   fitting ? truth_.trouble_of(*fitting) : ""});
}

std::string Outages::describe(const Outage& outage) const {
  std::string text = outage.service->stored.spec.name + " has been down for " +
                     std::to_string((truth_.now() - outage.began) / 1s) + " s";
  if (const auto host = fitting_host(*outage.service))
    text += " although " + host_name(*host) + " fits";
  text += "; " + outage.last->name + " served last";
  for (const auto& [id, task] : outage.service->open) {
    const HostIndex host = truth_.host_of(*task);
    text += "; a task on " + host_name(host) + " (" + first_of({truth_.trouble_of(host)}) +
            ") is listed as ";
    text.append(name_of(task->stored.status.state))
        .append(", desired ")
        .append(name_of(task->stored.desired));
  }
  return text;
}

}  // namespace shoal::cluster_sim::judge
