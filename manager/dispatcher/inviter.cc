#include "manager/dispatcher/inviter.h"

#include "model/node_conditions.h"

namespace shoal::manager {

void Inviter::tick(Instant now) {
  const Cluster* cluster = store_.cluster();
  if (gossip_ == nullptr || cluster == nullptr || !dispatcher_.leading() || now < next_) return;
  next_ = now + kInterval;
  Invitation invitation{cluster->generation};
  std::vector<HostPort>& managers = invitation.managers;
  std::vector<NodeId> missing;
  for (const Node* node : store_.nodes()) {
    const std::optional<HostPort>& control = node->addresses.control;
    if (node->raft_id != 0 && control) {
      managers.insert(node->id == self_ ? managers.begin() : managers.end(), *control);
    }
    const bool may_gossip =
        node->status.state == NodeState::kReady || is_down_with(*node, NodeCondition::kNoSession);
    if (may_gossip && !dispatcher_.stream_of(node->id)) missing.push_back(node->id);
  }
  for (const NodeId& node : missing) {
    gossip_->invite(node, invitation, missing.size() <= kMaxOnEveryRoute);
  }
}

}  // namespace shoal::manager
