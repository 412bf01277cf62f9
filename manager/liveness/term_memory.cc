#include "manager/liveness/term_memory.h"

#include <algorithm>

#include "model/node_conditions.h"

namespace shoal::manager {

Duration TermMemory::period() const {
  const Cluster* cluster = store_.cluster();
  return cluster != nullptr ? cluster->heartbeat_period : Cluster().heartbeat_period;
}

// A longer step means that this manager did not run.
Duration TermMemory::time_with_leader(Instant now) const {
  return has_leader_ ? clock_ + std::min(now - advanced_at_, period()) : clock_;
}

void TermMemory::advance(Instant now) {
  clock_ = time_with_leader(now);
  advanced_at_ = now;
}

void TermMemory::leader_changed(bool has_leader, Instant now) {
  advance(now);
  has_leader_ = has_leader;
  term_began_ = clock_;
  if (!has_leader) {
    leaderless_since_ = leaderless_since_.value_or(now);
    return;
  }
  const Duration gap = now - std::exchange(leaderless_since_, std::nullopt).value_or(now);
  // An outage moves deadlines that are stored, and an ordinary election must cause no writes.
  outage_ = gap < period() ? Duration::zero() : gap;
  if (outage_ >= new_leader_grace()) changed_at_ = clock_;
}

void TermMemory::observe(const std::vector<NodeId>& failed, Instant now) {
  advance(now);
  const std::map<NodeId, Failure> before = std::exchange(failures_, {});
  for (const NodeId& id : failed) {
    const Node* node = store_.node(id);
    if (node == nullptr || (node->status.state != NodeState::kReady && !is_cut_off(*node)))
      continue;
    const auto known = before.find(id);
    Failure failure = known != before.end() ? known->second : Failure{clock_};
    // A leader that keeps the node beyond its deadline hears it in some other way.
    const Duration kept = clock_ - std::max(failure.since, term_began_);
    failure.refuted = failure.refuted || kept >= period() * kMissedHeartbeats;
    failures_.emplace(id, failure);
  }
  // This term's leader has judged every node by now.
  if (clock_ - term_began_ > new_leader_grace()) waits_.clear();
  std::pair<size_t, size_t> counts;
  for (const Node* node : store_.nodes()) {
    if (node->status.state == NodeState::kDown) ++counts.first;
    if (is_held(*node)) ++counts.second;
  }
  if (std::exchange(down_and_held_, counts) != counts) changed_at_ = clock_;
}

Instant TermMemory::next_observation() const {
  return has_leader_ ? advanced_at_ + period() : Instant::max();
}

void TermMemory::session_opened(const NodeId& node, bool was_down) {
  end_wait(node);
  if (was_down) changed_at_ = clock_;
  if (const auto found = failures_.find(node); found != failures_.end()) {
    found->second.refuted = true;
  }
}

Duration TermMemory::waited_for(const NodeId& node) const {
  const auto found = waits_.find(node);
  return found == waits_.end() ? Duration::zero() : found->second;
}

std::optional<Duration> TermMemory::failed_for(const NodeId& node) const {
  // After a long outage, the node may be booting together with the managers.
  if (outage_ >= new_leader_grace()) return std::nullopt;
  const auto found = failures_.find(node);
  if (found == failures_.end() || found->second.refuted) return std::nullopt;
  return clock_ - found->second.since;
}

}  // namespace shoal::manager
