// Conditions of a node that NodeState does not express. They are stored as NodeStatus::message, so
// they survive an election, and a 0.1.0 manager reads them as plain Down or Ready. The texts are
// compared, so they must never change.
#pragma once

#include "model/objects.h"

namespace shoal::manager {

inline constexpr char kCutOffMessage[] = "no session with the managers, although it still gossips";
inline constexpr char kNoRuntimeMessage[] = "containerd is unreachable";
// The code of the health warning from which the leader derives kNoRuntimeMessage.
inline constexpr char kNoRuntimeCode[] = "containerd-unreachable";
inline constexpr char kShuttingDownMessage[] = "the host is shutting down";
// The code of the health warning from which the leader derives kShuttingDownMessage.
inline constexpr char kShuttingDownCode[] = "host-shutting-down";

// The node cannot be told anything, but its running tasks still serve.
inline bool is_cut_off(const Node& node) {
  return node.status.state == NodeState::kDown && node.status.message == kCutOffMessage;
}

inline bool lacks_runtime(const Node& node) { return node.status.message == kNoRuntimeMessage; }

// The node gets no new tasks, and its running tasks get no new connections.
inline bool is_shutting_down(const Node& node) {
  return node.status.message == kShuttingDownMessage;
}

}  // namespace shoal::manager
