#include "base/runtime/shortage_log.h"

#include <algorithm>

namespace shoal {
namespace {

const char* shortage_remedy(Shortage shortage) {
  switch (shortage) {
    case Shortage::kDisk:
      return "check that file system with `df -h`, `df -i` and `dmesg`, and enlarge or repair it";
    case Shortage::kFiles:
      return "raise LimitNOFILE of shoald.service and containerd.service, and restart them";
    case Shortage::kProcesses:
      break;
  }
  return "raise TasksMax of shoald.service and containerd.service, or pids.max of their cgroups";
}

}  // namespace

// It is never destroyed, because a thread may outlive the static objects.
ShortageLog& ShortageLog::of_process() {
  static auto* const instance = new ShortageLog;
  return *instance;
}

void ShortageLog::note(Shortage shortage, const std::string& cause, Instant now) {
  const std::lock_guard lock(mutex_);
  failures_.try_emplace(shortage, Failure{cause, now}).first->second.last = now;
}

void ShortageLog::add_warnings(std::vector<HealthWarning>& measured, Instant now) {
  const std::lock_guard lock(mutex_);
  std::erase_if(failures_, [&](const auto& each) {
    const WarningCode code = warning_code_of(each.first);
    return now - each.second.last >= kMemory ||
           std::ranges::count(measured, code, &HealthWarning::code) != 0;
  });
  for (const auto& [shortage, failure] : failures_) {
    measured.push_back({warning_code_of(shortage), failure.cause, shortage_remedy(shortage)});
  }
}

}  // namespace shoal
