#include "manager/store/earlier_spec.h"

#include <algorithm>

#include "manager/store/file_versions.h"

namespace shoal::manager {
namespace {

// Scaling, relabeling or restarting a service does not make a new release.
bool is_same_release(TaskSpec one, const TaskSpec& other) {
  one.force = other.force;
  return one == other;
}

TaskSpec without_secret_versions(TaskSpec task) {
  for (FileUse& use : task.files) {
    if (use.kind == FileKind::kSecret) use.data_version = 1;
  }
  return task;
}

bool has_replaced_secret(const TaskSpec& old, const TaskSpec& current) {
  return std::ranges::any_of(old.files, [&](const FileUse& use) {
    const auto now = std::ranges::find(current.files, use.file, &FileUse::file);
    return use.kind == FileKind::kSecret &&
           (now == current.files.end() || now->data_version != use.data_version);
  });
}

}  // namespace

std::optional<ServiceSpec> earlier_spec_after(const Service& before, const UpdateService& op,
                                              const ServiceSpec& next, bool skips_secrets) {
  const bool begins_keeping =
      op.keeps_earlier || (skips_secrets && has_replaced_secret(before.spec.task, next.task));
  if (op.to_earlier || (!begins_keeping && !before.earlier)) return std::nullopt;
  if (op.rollback || joins_file_update(before, op)) return before.earlier;
  // After a rollback, the previous spec is the release that was given up.
  const UpdateState state = before.update.state;
  const bool went_back = state == UpdateState::kRollingBack || state == UpdateState::kRolledBack ||
                         state == UpdateState::kRollbackPaused;
  const auto release_of = [skips_secrets](const ServiceSpec& spec) {
    return skips_secrets ? without_secret_versions(spec.task) : spec.task;
  };
  const bool shifts = before.previous && !went_back &&
                      !is_same_release(release_of(*before.previous), release_of(before.spec));
  const std::optional<ServiceSpec>& earlier = shifts ? before.previous : before.earlier;
  // Operators make such a change to have the managers forget a leaked secret.
  if (earlier && is_same_release(next.task, before.spec.task) &&
      has_replaced_secret(earlier->task, next.task)) {
    return std::nullopt;
  }
  return earlier;
}

Status check_rollback_target(const Service& service, bool to_earlier) {
  if (service.rollback_target(to_earlier)) return ok_status();
  const std::string& name = service.spec.name;
  std::string message = "service \"" + name + "\" does not have " +
                        (to_earlier ? "an earlier" : "a previous") + " spec to roll back to";
  if (service.earlier) {
    message +=
        ": its last update failed and was already rolled back; to return to the release "
        "before the running one, use `shoal service rollback --earlier " +
        name + "`";
  }
  return conflict(message);
}

}  // namespace shoal::manager
