#include "tests/sim/cluster/judge/sole_owners.h"

#include <algorithm>

#include "tests/sim/cluster/judge/specs.h"

namespace shoal::cluster_sim::judge {
namespace {

// A decision may be committed this long after a change that its leader had not seen yet.
constexpr Duration kCommitTime = 5s;

// Returns true if the managers could not hear from `old` when they told `young` to start.
bool was_lost_for(const Life& old, const Life& young) {
  return old.node->removed() || old.node->down.ended >= young.task->told_to_start - kCommitTime;
}

}  // namespace

void SoleOwners::applied(const std::vector<manager::Change>& changes) {
  for (const manager::Change& change : changes) {
    const auto* const endpoint = std::get_if<manager::Endpoint>(&change.object);
    if (endpoint == nullptr) continue;
    for (const Prefix& address : endpoint->addresses) {
      const auto [owner, is_new] =
          owners_.try_emplace({endpoint->network_id, address.ip}, endpoint->id);
      if (is_new) truth_.allocated(*endpoint);
      if (owner->second != endpoint->id) {
        verdicts_.violation("address/in-the-store",
                            "the store gives " + address.ip.str() + " to two endpoints");
      }
      if (change.removed) owners_.erase(owner);
    }
  }
}

void SoleOwners::recovered() {
  owners_.clear();
  for (const auto& [id, endpoint] : truth_.history().endpoints()) {
    for (const Prefix& address : endpoint.addresses)
      owners_[{endpoint.network_id, address.ip}] = id;
  }
}

void SoleOwners::starting(const Life& life) {
  for (const Life* rival : truth_.running()) {
    if (rival == &life) continue;
    const bool address =
        std::ranges::find_first_of(rival->addresses, life.addresses) != rival->addresses.end();
    if (address && truth_.runs_now(*rival)) share_address(*rival, life);
    if (rival->task->slot == life.task->slot && truth_.runs_now(*rival)) share_slot(*rival, life);
    if (rival->task->rewound && truth_.runs_now(*rival)) compare_namesakes(*rival, life);
  }
  if (!truth_.history().service_of(*life.task).stored.is_job()) return;
  std::vector<const Life*>& runs = job_runs_[life.task->slot];
  for (const Life* earlier : runs) repeat_job(*earlier, life);
  runs.push_back(&life);
}

void SoleOwners::repeat_job(const Life& old, const Life& young) {
  const TaskFacts& task = *old.task;
  if (old.completed_at > young.task->told_to_start ||
      task.stored.revision != young.task->stored.revision) {
    return;
  }
  if (task.astray || young.task->astray) return verdicts_.excuse(Exception::kSplitCluster);
  if (task.rewound || truth_.history().last_recovery() >= old.started) {
    return verdicts_.excuse(Exception::kNewerTask);
  }
  // An operator has removed the replica or drained the node while it ran.
  const ServiceFacts& service = truth_.history().service_of(task);
  if (service.shrunk >= task.created || old.node->drained.ended >= task.created) return;
  if (task.completed > young.task->told_to_start) {
    if (truth_.rebooted_since(old)) return verdicts_.excuse(Exception::kLostExitCode);
    if (old.host != young.host && was_lost_for(old, young)) {
      return verdicts_.excuse(Exception::kSlotOnLostNode);
    }
  }
  verdicts_.violation("slot/job-runs-again",
                      old.name + " has completed, and " + young.name + " repeats it");
}

// A service that is created again under its name takes over the stable slots and their data.
void SoleOwners::compare_namesakes(const Life& old, const Life& young) {
  const manager::Service& lost = truth_.history().service_of(*old.task).stored;
  const manager::Service& again = truth_.history().service_of(*young.task).stored;
  if (lost.id == again.id || lost.spec.name != again.spec.name || !has_stable_slots(lost.spec) ||
      old.task->stored.slot != young.task->stored.slot) {
    return;
  }
  const HostTruth& host = truth_.host(old.host);
  if (host.session.began > young.task->told_to_start || !host.session.holds()) {
    return verdicts_.excuse(Exception::kNewerService);
  }
  verdicts_.violation("slot/stable-created-again",
                      "a stable slot runs twice: " + old.name + " and " + young.name);
}

void SoleOwners::share_address(const Life& old, const Life& young) {
  if (old.task->astray || young.task->astray) return verdicts_.excuse(Exception::kSplitCluster);
  // The side that started the old task still leads, and its node has not left that side.
  if (old.task->rewound && truth_.split().holds() && !truth_.host(old.host).session.holds()) {
    return verdicts_.excuse(Exception::kSplitCluster);
  }
  if (old.node->removed() != young.node->removed()) {
    return verdicts_.excuse(Exception::kRemovedOwner);
  }
  for (const Ip& address : young.addresses) {
    const std::optional<Exception> exception = truth_.excuse_for(address);
    if (exception && std::ranges::count(old.addresses, address) > 0) {
      return verdicts_.excuse(*exception);
    }
  }
  verdicts_.violation("address/two-containers", "two running containers have one address: " +
                                                    old.name + " and " + young.name);
}

void SoleOwners::share_slot(const Life& old, const Life& young) {
  const ServiceFacts& service = truth_.history().service_of(*young.task);
  if (service.ever_start_first) return;
  const std::string text = "a stop-first slot runs twice: " + old.name + " and " + young.name;
  if (old.task->astray || young.task->astray) return verdicts_.excuse(Exception::kSplitCluster);
  if (has_stable_slots(service.stored.spec)) return verdicts_.violation("slot/stable", text);
  if (old.task->rewound || young.task->rewound) return verdicts_.excuse(Exception::kNewerTask);
  if (old.host != young.host) {
    if (was_lost_for(old, young)) return verdicts_.excuse(Exception::kSlotOnLostNode);
    const HostTruth& late = truth_.host(young.host);
    // A daemon that was paused has to check its assignments first.
    const bool unaware = late.cut_off.ended >= young.task->told_to_stop &&
                         late.paused.ended < young.task->told_to_stop;
    if (!young.task->wanted() && was_lost_for(young, old) && unaware)
      return verdicts_.excuse(Exception::kLateStart);
  }
  const auto is_stuck = [this](const Life& life) {
    const TaskFacts& task = *life.task;
    const HostTruth& host = truth_.host(life.host);
    const Instant since =
        std::min(task.reported ? task.told_to_stop : task.told_to_start, life.died_at);
    return !task.wanted() && (!host.healthy() || host.changed > since) &&
           since <= truth_.now() - 1min;
  };
  const bool may_leave =
      old.host != young.host && !service.lasting_storage && !service.stored.schedule;
  if (may_leave && (is_stuck(old) || is_stuck(young))) {
    return verdicts_.excuse(Exception::kSlotOnStuckNode);
  }
  if (service.stored.is_job()) return verdicts_.violation("slot/job", text);
  verdicts_.violation(young.task->wanted() ? "slot/early-successor" : "slot/canceled-task-starts",
                      text);
}

}  // namespace shoal::cluster_sim::judge
