#include "manager/dispatcher/inviter.h"

#include "model/node_conditions.h"

namespace shoal::manager {

void Inviter::tick(Instant now) {
  const Cluster* cluster = store_.cluster();
  if (gossip_ == nullptr || cluster == nullptr || !dispatcher_.leading() || now < next_) return;
  next_ = now + kInterval;
  Invitation invitation{cluster->generation};
  std::vector<HostPort>& managers = invitation.managers;
  invitation.busy = dispatcher_.load().is_busy(now);
  std::vector<NodeId> missing;
  std::vector<NodeId> waiting;
  for (const Node* node : store_.nodes()) {
    const std::optional<HostPort>& control = node->addresses.control;
    if (node->raft_id != 0 && control) {
      managers.insert(node->id == self_ ? managers.begin() : managers.end(), *control);
    }
    const bool may_gossip =
        node->status.state == NodeState::kReady || is_down_with(*node, NodeCondition::kNoSession);
    if (!may_gossip) continue;
    if (!dispatcher_.stream_of(node->id)) {
      missing.push_back(node->id);
    } else if (invitation.busy) {
      // The node may still wait for the first answer on its stream, or for any later one.
      waiting.push_back(node->id);
    }
  }
  // A new leader is about to be busy.
  if (dispatcher_.session_count() == 0 && missing.size() > LeaderLoad::kFewOpenings) {
    invitation.busy = true;
  }
  for (const NodeId& node : waiting) gossip_->invite(node, invitation, false);
  for (const NodeId& node : missing) {
    gossip_->invite(node, invitation, missing.size() <= kMaxOnEveryRoute);
  }
}

}  // namespace shoal::manager
