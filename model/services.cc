#include "model/services.h"

namespace shoal::manager {

std::string_view name_of(TaskState state) {
  switch (state) {
    case TaskState::kNew:
      return "new";
    case TaskState::kPending:
      return "pending";
    case TaskState::kAssigned:
      return "assigned";
    case TaskState::kAccepted:
      return "accepted";
    case TaskState::kPreparing:
      return "preparing";
    case TaskState::kReady:
      return "ready";
    case TaskState::kStarting:
      return "starting";
    case TaskState::kRunning:
      return "running";
    case TaskState::kComplete:
      return "complete";
    case TaskState::kShutdown:
      return "shutdown";
    case TaskState::kFailed:
      return "failed";
    case TaskState::kRejected:
      return "rejected";
    case TaskState::kRemove:
      return "remove";
    case TaskState::kOrphaned:
      return "orphaned";
  }
  return "unknown";
}

std::string name_of(const Service& service, const Task& task) {
  constexpr size_t kMost = 63;  // one DNS label (RFC 1035, 2.3.4)
  const std::string slot =
      task.slot != 0 ? std::to_string(task.slot) : task.node_id.str().substr(0, 12);
  const std::string rest = "." + slot + "." + task.id.str();
  return service.spec.name.substr(0, kMost - std::min(kMost, rest.size())) + rest;
}

}  // namespace shoal::manager
