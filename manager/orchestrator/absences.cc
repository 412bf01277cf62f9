#include "manager/orchestrator/absences.h"

#include <variant>

#include "model/node_conditions.h"

namespace shoal::manager {

void Absences::applied(const std::vector<Change>& changes, WallTime now) {
  for (const Change& change : changes) {
    const auto* node = std::get_if<Node>(&change.object);
    if (node == nullptr) continue;
    if (!change.removed && node->status.state == NodeState::kDown) {
      down_since_.try_emplace(node->id, time_.read(now));
    } else {
      down_since_.erase(node->id);
    }
  }
}

void Absences::step_down() {
  nodes_.clear();
  for (std::set<NodeId>* part : {&held_, &doubted_, &returned_}) part->clear();
  last_return_ = {};
}

void Absences::note(const Node& node, WallTime now) {
  held_.erase(node.id);
  if (node.status.state == NodeState::kDown) {
    Absence& absence = nodes_[node.id];
    if (returned_.erase(node.id) != 0) absence = {};
    if (absence.lost && is_cut_off(node)) absence.withdraws_by = now + kWithdrawalTime;
    absence.lost = !is_cut_off(node);
    if (is_held(node)) {
      held_.insert(node.id);
      doubted_.insert(node.id);
    }
    // A held node that is heard again stays in doubt until it has reported its tasks.
    if (!is_cut_off(node)) doubted_.erase(node.id);
  } else if (const auto found = nodes_.find(node.id); found != nodes_.end()) {
    if (!returned_.insert(node.id).second) return;
    found->second.returned_at = now;
    if (doubted_.contains(node.id)) last_return_ = now;
  }
}

void Absences::forget(const NodeId& node) {
  nodes_.erase(node);
  for (std::set<NodeId>* part : {&held_, &doubted_, &returned_}) part->erase(node);
}

void Absences::expire(WallTime now) {
  for (auto next = returned_.begin(); next != returned_.end();) {
    const NodeId node = *next++;
    if (*nodes_.at(node).returned_at + kExtraTaskOverlap <= now) forget(node);
  }
}

std::optional<WallTime> Absences::end_of_wait(const NodeId& node, Duration wait, WallTime now) {
  const auto found = nodes_.find(node);
  if (found == nodes_.end() || found->second.returned_at) return std::nullopt;
  return time_.time_of(down_since_.try_emplace(node, time_.read(now)).first->second + wait, now);
}

std::optional<WallTime> Absences::orphaned_at(const NodeId& node, WallTime now) {
  return end_of_wait(node, kOrphanedAfter, now);
}

WallTime Absences::reports_by(const NodeId& node) const {
  const auto found = nodes_.find(node);
  if (found == nodes_.end()) return {};
  const std::optional<WallTime>& returned_at = found->second.returned_at;
  return returned_at ? *returned_at + kReturnReportTime : found->second.withdraws_by;
}

std::optional<WallTime> Absences::doubted_until(const NodeId& node, WallTime now) const {
  if (!doubted_.contains(node)) return std::nullopt;
  const std::optional<WallTime>& returned_at = nodes_.at(node).returned_at;
  return returned_at ? *returned_at + kExtraTaskOverlap : now + kOrphanedAfter;
}

}  // namespace shoal::manager
