// The Dispatcher decides here which nodes are usable, and collects their health; see dispatcher.h.
#include <algorithm>
#include <utility>

#include "manager/dispatcher/dispatcher.h"
#include "model/node_conditions.h"

namespace shoal::manager {

void Dispatcher::heard(StreamId stream, Instant when) {
  const auto it = sessions_.find(stream);
  if (it == sessions_.end() || !it->second.registered) return;
  Session& session = it->second;
  session.spoke = std::max(session.spoke, when);
  if (session.awaited_since && *session.awaited_since <= when) session.awaited_since.reset();
  extend_deadline(session.node, when);
}

void Dispatcher::gossiped(const NodeId& node, Instant when) {
  const auto it = health_.find(node);
  if (it == health_.end()) return;
  Health& health = it->second;
  if (node != self_) health.gossiped = std::max(health.gossiped, when);
  if (health.stream) extend_deadline(node, when);
}

void Dispatcher::kept(const NodeId& node, WallTime until, Instant now) {
  const auto it = health_.find(node);
  if (it == health_.end()) return;
  it->second.beacons = now;
  it->second.kept_until = until;
}

void Dispatcher::send_ack(StreamId stream) {
  Session& session = sessions_.at(stream);
  session.ack_due = true;
  if (!session.writing) dirty_.insert(stream);
}

void Dispatcher::begin_asking(Instant now) {
  if (by_node_.empty() || now < next_round_) return;
  // A leader that did not run for a while did not listen either: what it was told waits to be read.
  const bool overslept = now - next_round_ >= period();
  next_round_ = now + period();
  next_ask_ = now;
  to_ask_.clear();
  for (auto& [node, health] : health_) {
    to_ask_.push_back(node);
    if (health.stream) {
      check_session(node, *health.stream, overslept, now);
    } else if (health.expired) {
      if (overslept && health.cut_off) health.cut_off_until = next_round_ + period();
      check_cut_off(node, health, now);
    }
  }
}

void Dispatcher::check_session(const NodeId& node, StreamId stream, bool overslept, Instant now) {
  Health& health = health_.at(node);
  Session& session = sessions_.at(stream);
  if (overslept && health.deadline < next_round_ + period()) {
    refresh_deadline(node, health, next_round_ + period());
  }
  if (overslept) session.awaited_since.reset();
  const Duration timeout = std::max(period() * kMissedHeartbeats, kMinAnswerTime);
  if (session.awaited_since && now - *session.awaited_since >= timeout) return expire(node, now);
  if (!session.awaited_since && now - session.spoke > period() * kQuietStreamPeriods) {
    session.awaited_since = now;
  }
  // Heard in the round before, or since: then its deadline is two periods off, but for the time
  // that the answer took.
  if (session.awaited_since || health.deadline - now <= period() * 3 / 2) send_ack(stream);
}

void Dispatcher::expire(const NodeId& node, Instant now) {
  Health& health = health_.at(node);
  deadlines_.erase({health.deadline, node});
  health.expired = true;
  health.proposed = false;
  check_cut_off(node, health, now);
  wishes_.insert(node);
  gate_.give_up(node);
  board_.report(node, {});
  if (!health.stream) return;
  close(*health.stream,
        deadline_exceeded("no heartbeat for " + std::to_string(kMissedHeartbeats) + " periods"));
}

// A host that died was last heard kMissedHeartbeats periods before its deadline, so it never counts
// as cut off. The leader's own host is alive, however late its worker opens or answers a session.
void Dispatcher::check_cut_off(const NodeId& node, Health& health, Instant now) {
  const bool gossips = node == self_ || health.gossiped > now - period() * (kMissedHeartbeats - 1);
  if (gossips) health.cut_off_until = health.gossiped + period() * kMissedHeartbeats;
  // One round without beacons is tolerated. The tasks of a host that dies now therefore move no
  // later than those of any other.
  const bool kept = health.beacons > now - period() * 3 / 2;
  if (kept && !gossips) health.cut_off_until = now;
  const bool cut_off = gossips || kept || (health.cut_off && now < health.cut_off_until);
  std::string message = health.cut_off_message;
  if (gossips) message = kCutOffMessage;
  if (kept && (!gossips || health.beacons > health.gossiped)) {
    message = daemon_down_message(health.kept_until);
  }
  if (health.cut_off == cut_off && health.cut_off_message == message) return;
  health.cut_off = cut_off;
  health.cut_off_message = std::move(message);
  health.proposed = false;
  wishes_.insert(node);
}

// Returns the status that the store should have for the node, if that differs from the stored one.
std::optional<NodeStatus> Dispatcher::changed_status(const Node& node, const Health& health) {
  if (health.expired) {
    const bool stored =
        health.cut_off ? node.status.message == health.cut_off_message : !is_cut_off(node);
    if (node.status.state == NodeState::kDown && stored) return {};
    return NodeStatus{NodeState::kDown, health.cut_off ? health.cut_off_message : "no heartbeat"};
  }
  const bool has_condition = is_impaired(node) || is_shutting_down(node);
  const std::string stored = has_condition ? node.status.message : "";
  const std::string condition = health.condition.value_or(stored);
  if (!health.heard || (node.status.state == NodeState::kReady && condition == stored)) return {};
  return NodeStatus{NodeState::kReady, condition};
}

void Dispatcher::health_reported(StreamId stream, const std::vector<HealthWarning>& warnings) {
  const Session* session = registered_session(stream);
  if (session == nullptr) return;
  board_.report(session->node, warnings);
  Health& health = health_.at(session->node);
  const auto has = [&warnings](const char* code) {
    return std::ranges::any_of(warnings, [code](const auto& each) { return each.code == code; });
  };
  std::string condition;
  for (const Impairment& impairment : kImpairments) {
    if (condition.empty() && has(impairment.code)) condition = impairment.message;
  }
  if (has(kShuttingDownCode)) condition = kShuttingDownMessage;
  if (std::exchange(health.condition, condition) == condition) return;
  health.proposed = false;
  wishes_.insert(session->node);
}

void Dispatcher::share_health(Instant now) {
  if (now < next_share_ || !board_.take_changed()) return;
  next_share_ = now + kShareHealthInterval;
  for (const auto& [id, stream] : by_node_) {
    const Node* node = store_.node(id);
    Session& session = sessions_.at(stream);
    if (node == nullptr || board_.for_status(*node) == session.warnings) continue;
    session.cluster_dirty = true;
    if (!session.writing) dirty_.insert(stream);
  }
}

}  // namespace shoal::manager
