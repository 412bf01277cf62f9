// Conditions of a node that NodeState does not express. The leader stores all that apply in
// NodeStatus::conditions, so they survive an election. NodeStatus::message describes the most
// important one, for users.
//
// A new condition needs a value here and a row in node_conditions.cc.
#pragma once

#include <cstdint>
#include <span>

#include "base/types/health_warning.h"
#include "model/objects.h"

namespace shoal::manager {

// The numbers are stored: never change or reuse one. An unknown number is kept, and has no effect.
enum class NodeCondition : uint32_t {
  // The leader observes these about a down node.
  kNoSession = 1,   // The node still gossips. Its time is when kStranded can begin.
  kDaemonDown = 2,  // It ends when the data plane process drops its tables.
  kHeld = 3,        // It ends with the eviction hold.
  kStranded = 4,    // It only accompanies kNoSession, and has no row.

  // A ready node reports these as health warnings.
  kShuttingDown = 20,
  kNoRuntime = 21,
  kDiskStalled = 22,
  kRuntimeHung = 23,
  kDiskFull = 24,
  kConntrackFull = 25,
  kNeighborTableFull = 26,
  kOpenFilesLimit = 27,
  kProcessLimit = 28,
};

// Returns a set of one condition. Its end is cut to whole seconds, as the message shows it.
NodeConditions only_condition(NodeCondition condition, WallTime until = {});
// Returns the conditions that a node with these warnings has.
NodeConditions reported_conditions(std::span<const HealthWarning> warnings);
// Returns a status with the message that belongs to it.
NodeStatus node_status(NodeState state, NodeConditions conditions);

inline bool is_down_with(const Node& node, NodeCondition condition) {
  return node.status.state == NodeState::kDown && node.status.conditions.contains(condition);
}

// Nobody hears the node, but the leader suspects that the fault is its own.
inline bool is_held(const Node& node) { return is_down_with(node, NodeCondition::kHeld); }

// The node's data plane process still forwards and answers from its last tables.
inline bool is_daemon_down(const Node& node) {
  return is_down_with(node, NodeCondition::kDaemonDown);
}

// The node has reached no manager for the eviction hold, although most nodes do. It is still cut
// off, but its tasks without lasting storage give way to successors that can start.
inline bool is_stranded(const Node& node) { return is_down_with(node, NodeCondition::kStranded); }

// The node cannot be told anything, but its running tasks are known or assumed to serve.
inline bool is_cut_off(const Node& node) {
  return is_daemon_down(node) || is_held(node) || is_down_with(node, NodeCondition::kNoSession);
}

// The node gets only the new tasks that no other node can take. Its running tasks stay.
bool is_impaired(const Node& node);

// The node's disk or containerd does not answer, so it can neither start nor stop a task.
bool is_hung(const NodeStatus& status);
inline bool is_hung(const Node& node) { return is_hung(node.status); }

// The node has a session, but its containers are out of its reach.
inline bool cannot_stop_tasks(const Node& node) {
  return is_hung(node) || node.status.conditions.contains(NodeCondition::kNoRuntime);
}

// The node gets no new tasks, and its running tasks get no new connections.
inline bool is_shutting_down(const Node& node) {
  return node.status.conditions.contains(NodeCondition::kShuttingDown);
}

}  // namespace shoal::manager
