#include "worker/overlay/attach/overlay_guards.h"

#include <utility>

#include "worker/overlay/reconcile/guarded.h"

namespace shoal::worker {

void OverlayGuards::set_members(const OverlayModel& model) {
  const NetworkId& network = model.devices().network;
  const std::set<vxlan::GuardMember>& held = guards_[network].members;
  TrackedSet<vxlan::GuardMember>::Changes changes;
  for (const vxlan::GuardMember& member : held) {
    if (!model.guarded().contains(member)) changes.removed.push_back(member);
  }
  for (const auto& [member, references] : model.guarded().all()) {
    if (!held.contains(member)) changes.added.push_back(member);
  }
  change_members(network, changes);
}

void OverlayGuards::change_members(const NetworkId& network,
                                   const TrackedSet<vxlan::GuardMember>::Changes& changes) {
  Guarded& guarded = guards_[network];
  for (const vxlan::GuardMember& member : changes.added) {
    if (guarded.members.insert(member).second && guarded.guard) guarded.guard->add(network, member);
  }
  for (const vxlan::GuardMember& member : changes.removed) {
    if (guarded.members.erase(member) > 0 && guarded.guard) guarded.guard->remove(network, member);
  }
}

bool OverlayGuards::extend(const OverlayModel& model, const vxlan::NamespaceFd& space, bool look) {
  const NetworkId& network = model.devices().network;
  Guarded& guarded = guards_[network];
  vxlan::GuardRules rules = guard_rules(model.settings().network.lan, model.devices());
  if (!rules.spoof_check && rules.multicast_rate == 0) return false;
  if (!guarded.guard || guarded.guard->rules() != rules) {
    guarded.guard = std::make_unique<Guard>(std::move(rules));
    guarded.guard->add_network(network);
    for (const vxlan::GuardMember& member : guarded.members) guarded.guard->add(network, member);
  }
  return guarded.guard->extend(space, look) == Guard::Change::kRepaired;
}

bool OverlayGuards::is_failing(const NetworkId& network) const {
  const auto found = guards_.find(network);
  return found != guards_.end() && found->second.guard && found->second.guard->is_failing();
}

void OverlayGuards::release(const NetworkId& network) { guards_.erase(network); }

void OverlayGuards::prune() {
  for (auto& [network, guarded] : guards_) {
    if (guarded.guard) guarded.guard->prune();
  }
}

}  // namespace shoal::worker
