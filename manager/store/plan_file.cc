// Secrets and configs: their creation, new versions and removal.
#include <algorithm>

#include "base/types/error_reason.h"
#include "manager/store/file_versions.h"
#include "manager/store/store.h"
#include "model/rules/file_rules.h"
#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

bool uses(const TaskSpec& spec, const TaskFileId& id) {
  return std::any_of(spec.files.begin(), spec.files.end(),
                     [&](const FileUse& use) { return use.file == id; });
}

TaskFile without_data(const TaskFile& file) {
  TaskFile out = file;
  out.data.clear();
  return out;
}

Status check_total_size(size_t bytes) {
  if (bytes <= kMostFileBytes) return ok_status();
  return resource_exhausted("the total size of all secrets and configs is limited to " +
                            std::to_string(kMostFileBytes) +
                            " bytes, including the earlier versions that services can roll back "
                            "to: remove unused ones");
}

}  // namespace

Result<Store::Plan> Store::plan(const CreateFile& op, const Context& context) const {
  SHOAL_TRY(TaskFileId::parse(op.file.id.str()));
  if (const TaskFile* made = file(op.file.id)) return Plan{without_data(*made), {}};
  SHOAL_TRY(check_file(op.file));
  if (file_names_.contains({op.file.kind, op.file.name})) {
    return already_exists(
        std::string(noun_of(op.file.kind)) + " \"" + op.file.name +
        "\" already exists: choose another name, or change its content with `shoal " +
        noun_of(op.file.kind) + " update`");
  }
  SHOAL_TRY(check_total_size(file_bytes_ + op.file.data.size()));
  TaskFile made = op.file;
  made.created_at = context.now;
  made.version = context.index;
  Plan result{without_data(made), {}};
  result.changes.push_back({std::move(made), false});
  return result;
}

Result<Store::Plan> Store::plan(const RemoveFile& op, const Context& context) const {
  const TaskFile* found = file(op.id);
  if (found == nullptr) return not_found("no such secret or config: " + printable(op.id.str()));
  std::string names;
  size_t users = 0;
  bool wanted = false;
  for (const auto& [name, id] : service_names_) {
    const Service& service = services_.at(id);
    if (!needs_file(service, op.id)) continue;
    wanted = wanted || uses(service.spec.task, op.id);
    if (users++ < kNamedInRefusal) names += (names.empty() ? "" : ", ") + name;
  }
  if (users > 0) {
    if (users > kNamedInRefusal) {
      names += " and " + std::to_string(users - kNamedInRefusal) + " more";
    }
    const std::string noun = noun_of(found->kind);
    const std::string held = noun + " \"" + found->name + "\" is in use by " +
                             (users == 1 ? "service " : "services ") + names;
    if (!wanted) {
      return conflict(
          held + ", whose update has not finished: try again when all tasks have been replaced");
    }
    return conflict(held + ": remove it from the service with `shoal service update --" + noun +
                    "-rm " + found->name + "`");
  }
  Plan result;
  result.changes.push_back({*found, true});
  remember_removal(context.request, NetworkId(op.id.str()), context.index, result.changes);
  return result;
}

Result<Store::Plan> Store::plan(const SetFileLabels& op, const Context& context) const {
  const TaskFile* found = file(op.id);
  if (found == nullptr) return not_found("no such secret or config: " + printable(op.id.str()));
  const std::string noun = noun_of(found->kind);
  SHOAL_TRY(check_sequence(op.expected_version, found->version, noun + " \"" + found->name + "\""));
  SHOAL_TRY(check_labels(noun + " labels", op.labels));
  Plan result;
  if (op.labels == found->labels) return result;
  TaskFile after = *found;
  after.labels = op.labels;
  after.updated_at = context.now;
  after.version = context.index;
  result.changes.push_back({std::move(after), false});
  return result;
}

Result<Store::Plan> Store::plan(const SetFileData& op, const Context& context) const {
  const TaskFile* found = file(op.id);
  if (found == nullptr) return not_found("no such secret or config: " + printable(op.id.str()));
  const std::string noun = noun_of(found->kind);
  SHOAL_TRY(check_sequence(op.expected_version, found->version, noun + " \"" + found->name + "\""));
  TaskFile after = *found;
  after.labels = op.labels;
  after.data = op.data;
  SHOAL_TRY(check_file(after));
  Plan result;
  if (after != *found) after.updated_at = context.now;
  if (after.data != found->data) {
    const bool pinned = pinned_versions(*this).contains({op.id, found->data_version});
    SHOAL_TRY(check_total_size(file_bytes_ + op.data.size() - (pinned ? 0 : found->data.size())));
    if (pinned) {
      TaskFile earlier = *found;
      earlier.superseded = true;
      result.changes.push_back({std::move(earlier), false});
    }
    ++after.data_version;
  }
  after.version = after.rollout_index = context.index;
  after.rollout_at = context.now;
  result.answer = without_data(after);
  result.changes.push_back({std::move(after), false});
  return result;
}

void Store::carry_out(const SetFileData& op, const Context& context, std::vector<Change>& changes) {
  if (op.deferred) return;
  for (const Service* user : users_of_other_data(*this, *file(op.id))) {
    if (user->is_job()) continue;
    // A service that cannot be updated now stays due, so the leader tries again.
    Result<Plan> planned = plan(file_update_of(*user), context);
    if (!planned) continue;
    for (Change& change : planned->changes) {
      commit(change);
      changes.push_back(std::move(change));
    }
  }
}

void Store::erase_unpinned_files(std::vector<Change>& changes) {
  const auto may_release = [this](const Change& change) { return may_release_pin(*this, change); };
  if (superseded_files_.empty() || std::ranges::none_of(changes, may_release)) return;
  const std::set<FileVersion> pinned = pinned_versions(*this);
  const size_t first = changes.size();
  for (const auto& [key, earlier] : superseded_files_) {
    if (!pinned.contains(key) || file(earlier.id) == nullptr) changes.push_back({earlier, true});
  }
  for (size_t i = first; i < changes.size(); ++i) commit(changes[i]);
}

// Its tasks have it or will: those that are wanted, those of a former revision that still run, and
// those that it goes back to when the update under way fails.
bool Store::needs_file(const Service& service, const TaskFileId& id) const {
  if (uses(service.spec.task, id)) return true;
  const UpdateState state = service.update.state;
  const bool may_go_back = state == UpdateState::kUpdating || state == UpdateState::kPaused;
  if (may_go_back && service.previous && uses(service.previous->task, id)) return true;
  const bool was_used = std::any_of(service.former.begin(), service.former.end(),
                                    [&](const auto& item) { return uses(item.second, id); });
  if (!was_used) return false;
  const std::vector<const Task*> tasks = tasks_of(service.id);
  return std::any_of(tasks.begin(), tasks.end(), [&](const Task* task) {
    const TaskSpec* spec = task->is_over() ? nullptr : service.task_of(task->revision);
    return spec != nullptr && uses(*spec, id);
  });
}

Status Store::check_files(const ServiceSpec& spec) const {
  for (const FileUse& use : spec.task.files) {
    const TaskFile* found = file(use.file);
    if (found != nullptr && found->kind == use.kind) continue;
    const std::string noun = noun_of(use.kind);
    return not_found("no such " + noun + ": " + printable(use.name) + ": create it with `shoal " +
                     noun + " create`, and add it to the service with --" + noun + "-add");
  }
  return ok_status();
}

const TaskFile* Store::file(const TaskFileId& id) const {
  const auto it = files_.find(id);
  return it == files_.end() ? nullptr : &it->second;
}

const TaskFile* Store::file(const TaskFileId& id, uint64_t data_version) const {
  const TaskFile* newest = file(id);
  if (newest == nullptr || newest->data_version == data_version) return newest;
  const auto it = superseded_files_.find({id, data_version});
  return it == superseded_files_.end() ? nullptr : &it->second;
}

Result<const TaskFile*> Store::find_file(FileKind kind, std::string_view text) const {
  if (const TaskFile* exact = file(TaskFileId(text)); exact != nullptr && exact->kind == kind) {
    return exact;
  }
  const auto named = file_names_.find({kind, std::string(text)});
  if (named != file_names_.end()) return file(named->second);
  const std::string noun = noun_of(kind);
  const TaskFile* found = nullptr;
  for (auto it = files_.lower_bound(TaskFileId(text));
       !text.empty() && it != files_.end() && it->first.view().starts_with(text); ++it) {
    if (it->second.kind != kind) continue;
    if (found != nullptr) {
      return conflict(noun + " prefix " + printable(text) + " is ambiguous: " + found->id.str() +
                      ", " + it->first.str() + ": use a longer ID prefix, or the name")
          .because(ErrorReason::kAmbiguousPrefix);
    }
    found = &it->second;
  }
  if (found != nullptr) return found;
  return not_found("no such " + noun + ": " + printable(text) + ": see `shoal " + noun + " ls`");
}

std::vector<const TaskFile*> Store::files(FileKind kind) const {
  std::vector<const TaskFile*> result;
  for (const auto& [name, id] : file_names_) {
    if (name.first == kind) result.push_back(file(id));
  }
  return result;
}

void Store::put(const TaskFile& file) {
  if (!file.superseded) file_names_.emplace(std::pair(file.kind, file.name), file.id);
  TaskFile& stored =
      file.superseded ? superseded_files_[{file.id, file.data_version}] : files_[file.id];
  file_bytes_ = file_bytes_ - stored.data.size() + file.data.size();
  stored = file;
}

void Store::erase(const TaskFile& file) {
  file_bytes_ -= file.data.size();
  if (file.superseded) {
    superseded_files_.erase({file.id, file.data_version});
    return;
  }
  file_names_.erase({file.kind, file.name});
  files_.erase(file.id);
}

}  // namespace shoal::manager
