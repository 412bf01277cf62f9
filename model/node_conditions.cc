#include "model/node_conditions.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

namespace shoal::manager {
namespace {

enum ConditionTrait : unsigned {
  kImpairs = 1,
  kHangs = 2,
  kNamesEnd = 4,  // The condition's end follows its sentence.
};

struct ConditionRow {
  NodeCondition condition;
  std::string_view sentence;
  unsigned traits = 0;
  std::optional<Code> warning_code = {};  // It is empty if nodes do not report the condition.
};

// The first row that applies gives the message. Stored statuses may have only that message
// (released_sentences.h), so keep the sentences and their order, and add new rows at the end.
constexpr ConditionRow kConditionRows[] = {
    {NodeCondition::kHeld, "most nodes fell silent together, so its tasks are held until ",
     kNamesEnd},
    {NodeCondition::kDaemonDown, "shoald is down, and its workloads are kept until ", kNamesEnd},
    {NodeCondition::kNoSession, "no session with the managers, although it still gossips"},
    {NodeCondition::kShuttingDown, "the host is shutting down", 0, Code::kHostShuttingDown},
    {NodeCondition::kNoRuntime, "containerd is unreachable", kImpairs,
     Code::kContainerdUnreachable},
    {NodeCondition::kDiskStalled, "a disk does not answer", kImpairs | kHangs, Code::kDiskStalled},
    {NodeCondition::kRuntimeHung, "containerd does not answer", kImpairs | kHangs,
     Code::kContainerdHung},
    {NodeCondition::kDiskFull, "a disk is full or read-only", kImpairs, Code::kDiskFull},
    {NodeCondition::kConntrackFull, "the conntrack table is nearly full", kImpairs,
     Code::kConntrackTableFull},
    {NodeCondition::kNeighborTableFull, "the neighbor table is too small", kImpairs,
     Code::kNeighborTableFull},
    {NodeCondition::kOpenFilesLimit, "the limit on open files is nearly reached", kImpairs,
     Code::kOpenFilesLimit},
    {NodeCondition::kProcessLimit, "the limit on processes is nearly reached", kImpairs,
     Code::kProcessLimit},
};

bool has_trait(const NodeConditions& conditions, ConditionTrait trait) {
  if (conditions.empty()) return false;
  return std::ranges::any_of(kConditionRows, [&](const ConditionRow& row) {
    return (row.traits & trait) != 0 && conditions.contains(row.condition);
  });
}

std::string status_message(NodeState state, const NodeConditions& conditions) {
  for (const ConditionRow& row : kConditionRows) {
    const auto found = conditions.find(row.condition);
    if (found == conditions.end()) continue;
    if ((row.traits & kNamesEnd) == 0) return std::string(row.sentence);
    const std::string end = to_rfc3339(found->second);
    return std::string(row.sentence).append(end, 0, end.find('.')).append("Z");
  }
  return state == NodeState::kDown ? "no heartbeat" : "";
}

}  // namespace

NodeConditions only_condition(NodeCondition condition, WallTime until) {
  until.nanoseconds -= until.nanoseconds % std::nano::den;
  return {{condition, until}};
}

NodeConditions reported_conditions(std::span<const HealthWarning> warnings) {
  NodeConditions out;
  for (const HealthWarning& warning : warnings) {
    for (const ConditionRow& row : kConditionRows) {
      if (row.warning_code && warning.code == *row.warning_code) out.try_emplace(row.condition);
    }
  }
  return out;
}

NodeStatus node_status(NodeState state, NodeConditions conditions) {
  NodeStatus out{state, status_message(state, conditions)};
  out.conditions = std::move(conditions);
  return out;
}

bool is_impaired(const Node& node) { return has_trait(node.status.conditions, kImpairs); }

bool is_hung(const NodeStatus& status) { return has_trait(status.conditions, kHangs); }

}  // namespace shoal::manager
