// Conditions of a node that NodeState does not express. They are stored as NodeStatus::message, so
// they survive an election, and a 0.1.0 manager reads them as plain Down or Ready. The texts are
// compared, so they must never change.
#pragma once

#include <algorithm>

#include "model/objects.h"

namespace shoal::manager {

inline constexpr char kCutOffMessage[] = "no session with the managers, although it still gossips";
inline constexpr char kNoRuntimeMessage[] = "containerd is unreachable";
// The code of the health warning from which the leader derives kNoRuntimeMessage.
inline constexpr char kNoRuntimeCode[] = "containerd-unreachable";
// The codes of the warnings of a node whose probe of containerd or of its disk gets no answer.
inline constexpr char kRuntimeHungCode[] = "containerd-hung";
inline constexpr char kDiskStalledCode[] = "disk-stalled";
inline constexpr char kShuttingDownMessage[] = "the host is shutting down";
// The code of the health warning from which the leader derives kShuttingDownMessage.
inline constexpr char kShuttingDownCode[] = "host-shutting-down";

// A health warning that leaves a node ready, although new tasks would probably fail there.
struct Impairment {
  const char* code;
  const char* message;
};
// If a node has several, its status names the first.
inline constexpr Impairment kImpairments[] = {
    {kNoRuntimeCode, kNoRuntimeMessage},
    {kDiskStalledCode, "a disk does not answer"},
    {kRuntimeHungCode, "containerd does not answer"},
    {"disk-full", "a disk is full or read-only"},
    {"conntrack-table-full", "the conntrack table is nearly full"},
    {"neighbor-table-full", "the neighbor table is too small"},
    {"open-files-limit", "the limit on open files is nearly reached"},
    {"process-limit", "the limit on processes is nearly reached"},
};

// A time follows this text. A 0.2.0 leader reads the message as plain Down.
inline constexpr char kDaemonDownPrefix[] = "shoald is down, and its workloads are kept until ";
// The code of the health warning that the leader derives from that message.
inline constexpr char kDaemonDownCode[] = "daemon-down";

// A time follows this text too. A 0.3.0 leader reads the message as plain Down.
inline constexpr char kHeldPrefix[] =
    "most nodes fell silent together, so its tasks are held until ";
// The code of the health warning that the leader derives from that message.
inline constexpr char kEvictionHeldCode[] = "eviction-held";

inline std::string message_with_time(const char* prefix, WallTime until) {
  const std::string time = to_rfc3339(until);
  return prefix + time.substr(0, time.find('.')) + "Z";
}

inline std::string daemon_down_message(WallTime until) {
  return message_with_time(kDaemonDownPrefix, until);
}

// Nobody hears the node, but the leader suspects that the fault is its own.
inline bool is_held(const Node& node) {
  return node.status.state == NodeState::kDown && node.status.message.starts_with(kHeldPrefix);
}

// The node's data plane process still forwards and answers from its last tables.
inline bool is_daemon_down(const Node& node) {
  return node.status.state == NodeState::kDown &&
         node.status.message.starts_with(kDaemonDownPrefix);
}

// The node cannot be told anything, but its running tasks are known or assumed to serve.
inline bool is_cut_off(const Node& node) {
  return is_daemon_down(node) || is_held(node) ||
         (node.status.state == NodeState::kDown && node.status.message == kCutOffMessage);
}

// The node gets only the new tasks that no other node can take. Its running tasks stay.
inline bool is_impaired(const Node& node) {
  return std::ranges::any_of(kImpairments, [&node](const Impairment& each) {
    return node.status.message == each.message;
  });
}

// The node gets no new tasks, and its running tasks get no new connections.
inline bool is_shutting_down(const Node& node) {
  return node.status.message == kShuttingDownMessage;
}

}  // namespace shoal::manager
