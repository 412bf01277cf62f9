#include "manager/liveness/stranding.h"

#include "manager/liveness/eviction_brake.h"
#include "model/node_conditions.h"

namespace shoal::manager {

void Stranding::count_sessions(size_t sessions, size_t nodes, Duration unchanged, Instant now) {
  // Half of all nodes are most of the others.
  if (2 * sessions < nodes) return majority_since_.reset();
  if (!majority_since_) majority_since_ = now - unchanged;
}

NodeConditions Stranding::conditions_of(const NodeId& node, Instant now) {
  Wait& wait = waiting_.try_emplace(node, Wait{now, wall_at(now)}).first->second;
  const bool own_fault = majority_since_ && now - *majority_since_ >= kHoldAfterReturn;
  wait.stranded = now - wait.since >= wait_ && (wait.stranded || own_fault);
  NodeConditions out = only_condition(NodeCondition::kNoSession, wait.since_on_wall + wait_);
  if (wait.stranded) out.try_emplace(NodeCondition::kStranded);
  return out;
}

void Stranding::resume(const Node& node, Duration outage, Instant now) {
  const auto stored = node.status.conditions.find(NodeCondition::kNoSession);
  if (stored == node.status.conditions.end() || stored->second == WallTime()) return;
  const WallTime since = stored->second + -wait_ + (is_stranded(node) ? Duration::zero() : outage);
  // The earlier leader's clock may have been ahead of this one.
  const Duration least = is_stranded(node) ? wait_ : Duration::zero();
  waiting_[node.id] = {now - std::max(wall_at(now) - since, least), since, is_stranded(node)};
}

void Stranding::clear() {
  waiting_.clear();
  majority_since_.reset();
}

}  // namespace shoal::manager
