// HostEngine: the spoof check of its bridges.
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

}  // namespace shoal::worker
