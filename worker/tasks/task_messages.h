// Pure functions about the statuses that a node reports for its tasks.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "worker/tasks/task_core.h"

namespace shoal::worker {

inline constexpr char kHeldByHang[] =
    "waiting for the node's disk or containerd: see `shoal node ls`";
inline constexpr char kUnseenTask[] =
    "containerd does not confirm that the task still runs: see `shoal node ls`";
inline constexpr char kEndedByReboot[] =
    "the host rebooted, and containerd does not answer: see `shoal node ls`";

// Programs and registries may print anything, but a message is one short line of ASCII text.
std::string task_message_of(std::string_view text);

// Explains the exit of a container with a code other than 0.
std::string why_failed(const TaskId& id, const TaskContainer& container);

// Returns whether a report of `status` would tell the managers nothing new. It ignores the
// reason, which a status that an older release stored lacks.
bool is_known(const manager::TaskStatus& status, const manager::TaskStatus& by_managers);

}  // namespace shoal::worker
