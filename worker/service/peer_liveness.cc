#include "worker/service/peer_liveness.h"

#include <algorithm>

namespace shoal::worker {
namespace {

std::optional<HostPort> control_address_of(const NodeId& node,
                                           const std::vector<manager::Node>& managers) {
  const auto found = std::ranges::find(managers, node, &manager::Node::id);
  return found == managers.end() ? std::nullopt : found->addresses.control;
}

}  // namespace

std::optional<HostPort> moved_control_address(const gossip::MemberInfo& member,
                                              const std::vector<manager::Node>& managers) {
  const std::optional<HostPort> control = control_address_of(member.id, managers);
  if (!control || control->ip == member.address.ip) return std::nullopt;
  return HostPort{member.address.ip, control->port};
}

PeerEffects PeerLiveness::on_member(const gossip::MemberInfo& member,
                                    const std::vector<manager::Node>& managers) {
  const NodeId& node = member.id;
  const std::optional<HostPort> control = control_address_of(node, managers);
  if (member.state != gossip::MemberState::kFailed) unreached_.erase(node);
  switch (member.state) {
    case gossip::MemberState::kAlive:
      failed_.erase(node);
      // Gossip still hears a manager that moved, so nothing else would end the old session.
      return {.hurry_session = true,
              .doubt_manager = moved_control_address(member, managers) ? control : std::nullopt,
              .missing = set_missing(node, false),
              .await_endpoints = true};
    case gossip::MemberState::kSuspect:
      return {.doubt_manager = control};
    case gossip::MemberState::kFailed:
      failed_.insert(node);
      return {.doubt_manager = control,
              .missing = set_missing(node, !kept_.contains(node) || unreached_.contains(node))};
    case gossip::MemberState::kLeft:
      failed_.erase(node);
      return {.missing = set_missing(node, true), .drop_endpoints = true};
  }
  return {};
}

PeerEffects PeerLiveness::on_beacons(const NodeId& node, std::optional<WallTime> until) {
  if (until) {
    kept_[node] = *until;
  } else {
    kept_.erase(node);
  }
  if (!daemon_failed(node)) return {};
  return {.missing = set_missing(node, !until || unreached_.contains(node))};
}

PeerEffects PeerLiveness::on_daemon_runs(const NodeId& node) {
  if (!daemon_failed(node) || !unreached_.insert(node).second) return {};
  return {.missing = set_missing(node, true)};
}

PeerEffects PeerLiveness::on_removed(const NodeId& node) {
  unreached_.erase(node);
  failed_.erase(node);
  return {.missing = set_missing(node, false), .drop_endpoints = true};
}

std::set<NodeId> PeerLiveness::on_discovery_timeout(
    const std::map<ServiceId, ServicePtr>& services,
    const std::vector<gossip::MemberInfo>& members) {
  std::set<NodeId> nodes;
  for (const auto& [id, service] : services) {
    for (const ServiceView::Backend& backend : service->backends) nodes.insert(backend.node);
  }
  for (const gossip::MemberInfo& member : members) nodes.erase(member.id);
  std::erase_if(nodes, [this](const NodeId& node) {
    return node == self_ || kept_.contains(node) || missing_.contains(node);
  });
  missing_.insert(nodes.begin(), nodes.end());
  return nodes;
}

PeerState PeerLiveness::state(const NodeId& node) const {
  if (daemon_failed(node)) return missing_.contains(node) ? PeerState::kFailed : PeerState::kKept;
  return missing_.contains(node) ? PeerState::kAbsent : PeerState::kAlive;
}

bool PeerLiveness::set_missing(const NodeId& node, bool missing) {
  if (missing) {
    missing_.insert(node);
  } else {
    missing_.erase(node);
  }
  return missing;
}

}  // namespace shoal::worker
