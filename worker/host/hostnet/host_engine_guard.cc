// HostEngine: the spoof check and the network policy of its bridges.
#include <utility>

#include "worker/host/hostnet/host_engine.h"

namespace shoal::worker {

void HostEngine::extend_spoof_check(Look how, HostPass& result) {
  const bool retry = how == Look::kEverywhere && bridge_guard_.guard().is_failing();
  const bool look = retry || (how != Look::kBelieve && std::exchange(guard_due_, false));
  const Result<Guard::Change> change = bridge_guard_.extend(host_, look);
  if (!change) return result.problems.push_back(change.error());
  if (*change == Guard::Change::kRepaired) {
    ++result.ops;
    log_.add("host", "restore the spoof check");
  }
}

void HostEngine::extend_policy(Look how, HostPass& result) {
  const bool look = how != Look::kBelieve && std::exchange(policy_due_, false);
  const Result<bool> repaired = policy_.filter().extend(host_, look);
  enforced_ = repaired ? ok_status() : Status(repaired.error());
  for (Error& problem : policy_.problems()) result.problems.push_back(std::move(problem));
  if (!repaired) return result.problems.push_back(repaired.error());
  if (*repaired) {
    ++result.ops;
    log_.add("host", "restore the network policy");
  }
}

}  // namespace shoal::worker
