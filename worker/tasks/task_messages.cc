#include "worker/tasks/task_messages.h"

#include <algorithm>

#include "base/codec/unicode.h"

namespace shoal::worker {

std::string task_message_of(std::string_view text) {
  std::string out(utf8_prefix(text, TaskCore::kMostMessage));
  std::replace_if(out.begin(), out.end(), [](char c) { return c == '\n' || c == '\t'; }, ' ');
  return printable_text(out, out.size());
}

std::string why_failed(const TaskId& id, const TaskContainer& container) {
  const std::string code = "exit code " + std::to_string(container.exit_code) + ": ";
  if (container.oom_killed) {
    return code + "out of memory (OOMKilled): raise --limit-memory, or free memory on the node";
  }
  return code + "see `shoal service logs " + id.str() + "`";
}

bool is_known(const manager::TaskStatus& status, const manager::TaskStatus& by_managers) {
  if (by_managers.state > manager::TaskState::kRunning || by_managers.state > status.state)
    return true;
  if (by_managers.anonymous_volumes.empty() && !status.anonymous_volumes.empty()) return false;
  if (by_managers.shared_paths.empty() && !status.shared_paths.empty()) return false;
  return by_managers.state == status.state && by_managers.message == status.message &&
         by_managers.exit_code == status.exit_code && by_managers.container == status.container;
}

}  // namespace shoal::worker
