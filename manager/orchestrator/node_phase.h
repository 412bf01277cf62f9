// The planner sees each node in one phase, which follows from the node's stored status. The table
// says what a phase means for the node's tasks. docs/failures.md draws the transitions. Pure.
#pragma once

#include <cstddef>
#include <cstdint>

#include "model/node_conditions.h"

namespace shoal::manager {

enum class NodePhase : uint8_t {
  kWorking,
  kImpaired,  // It is short of a resource, is shutting down, or has yet to find the leader.
  kHung,      // Its disk or containerd does not answer, so it can neither start nor stop a task.
  kCutOff,    // It has no session, but its daemon gossips or its data plane sends beacons.
  kStranded,  // It has gossiped without a session for the eviction hold.
  kHeld,      // Nobody hears it, but the leader suspects that the fault is its own.
  kLost,      // Nobody hears it, or it was removed.
};

struct PhaseRules {
  bool answers;      // It has a session, so a slot waits for the stop of its task.
  bool keeps_tasks;  // Its running tasks are not evicted.
  bool is_heard;     // Its tasks are known to be reachable, so they serve during a drain.
  bool reports;      // It would report the end of a task.

  // It keeps its running tasks, but cannot be told to start any.
  bool is_cut_off() const { return keeps_tasks && !answers; }
};

inline constexpr PhaseRules kPhaseRules[] = {
    {true, true, true, true},      // kWorking
    {true, true, true, true},      // kImpaired
    {true, true, true, false},     // kHung
    {false, true, true, false},    // kCutOff
    {false, true, true, false},    // kStranded
    {false, true, false, false},   // kHeld
    {false, false, false, false},  // kLost
};

inline const PhaseRules& rules_of(NodePhase phase) {
  return kPhaseRules[static_cast<size_t>(phase)];
}

// `node` is null if it was removed.
inline NodePhase phase_of(const Node* node) {
  if (node == nullptr) return NodePhase::kLost;
  if (node->status.state == NodeState::kDown) {
    if (is_held(*node)) return NodePhase::kHeld;
    if (is_stranded(*node)) return NodePhase::kStranded;
    return is_cut_off(*node) ? NodePhase::kCutOff : NodePhase::kLost;
  }
  if (cannot_stop_tasks(*node)) return NodePhase::kHung;
  const bool works =
      node->status.state == NodeState::kReady && !is_impaired(*node) && !is_shutting_down(*node);
  return works ? NodePhase::kWorking : NodePhase::kImpaired;
}

}  // namespace shoal::manager
