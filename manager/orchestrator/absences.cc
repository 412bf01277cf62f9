#include "manager/orchestrator/absences.h"

#include "model/node_conditions.h"

namespace shoal::manager {

void Absences::note(const Node& node, WallTime now) {
  if (node.status.state == NodeState::kDown) {
    Absence& absence = nodes_[node.id];
    if (absence.returned_at) absence = {.was_held = absence.was_held};
    // A held node that is heard again stays in doubt until it has reported its tasks.
    absence.was_held = is_held(node) || (absence.was_held && is_cut_off(node));
  } else if (const auto found = nodes_.find(node.id); found != nodes_.end()) {
    if (found->second.returned_at) return;
    found->second.returned_at = now;
    if (found->second.was_held) last_return_ = now;
  }
}

void Absences::expire(WallTime now) {
  std::erase_if(nodes_, [now](const auto& item) {
    return item.second.returned_at && *item.second.returned_at + kExtraTaskOverlap <= now;
  });
}

std::optional<WallTime> Absences::orphaned_at(const NodeId& node, WallTime now) {
  const auto found = nodes_.find(node);
  if (found == nodes_.end() || found->second.returned_at) return std::nullopt;
  std::optional<WallTime>& since = found->second.since;
  if (!since) since = now;
  return *since + kOrphanedAfter;
}

WallTime Absences::reports_by(const NodeId& node) const {
  const auto found = nodes_.find(node);
  if (found == nodes_.end()) return {};
  const std::optional<WallTime>& returned_at = found->second.returned_at;
  return returned_at ? *returned_at + kReturnReportTime : WallTime();
}

std::map<NodeId, WallTime> Absences::doubted(WallTime now) const {
  std::map<NodeId, WallTime> out;
  for (const auto& [node, absence] : nodes_) {
    if (!absence.was_held) continue;
    out[node] =
        absence.returned_at ? *absence.returned_at + kExtraTaskOverlap : now + kOrphanedAfter;
  }
  return out;
}

}  // namespace shoal::manager
