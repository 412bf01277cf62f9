#include "worker/overlay/paths/ready_probes.h"

#include <utility>

#include "base/types/list_changes.h"

namespace shoal::worker {

void ReadyProbes::set_wanted(const ProbeTargets& wanted) {
  const auto [removed, added] = list_changes(wanted_, wanted, &ProbeTarget::path);
  for (const ProbeTarget* const target : removed) {
    if (--carriers_.at(target->network).targets == 0) carriers_.erase(target->network);
    outdated_.insert(target->path());
  }
  for (const ProbeTarget* const target : added) {
    Carrier& carrier = carriers_[target->network];
    carrier = {*target, carrier.targets + 1};
    outdated_.insert(target->path());
  }
  wanted_ = wanted;
}

bool ReadyProbes::update(const std::set<NetworkId>& open, const Complete& complete) {
  if (open != open_) {
    open_ = open;
    all_outdated_ = true;
  }
  bool changed = false;
  for (const PathKey& path : std::exchange(outdated_, {})) {
    const ProbeTarget* const target = wanted_.find(path, &ProbeTarget::path);
    changed |= target != nullptr ? update_target(*target, complete)
                                 : ready_.erase_key(path, &ProbeTarget::path);
  }
  if (std::exchange(all_outdated_, false)) {
    for (const ProbeTarget& target : wanted_) changed |= update_target(target, complete);
  }
  return changed;
}

bool ReadyProbes::update_target(ProbeTarget target, const Complete& complete) {
  if (!open_.contains(target.network)) return ready_.erase_key(target.path(), &ProbeTarget::path);
  complete(target);
  return ready_.put(std::move(target), &ProbeTarget::path);
}

}  // namespace shoal::worker
