#include "manager/store/file_versions.h"

#include <algorithm>

#include "model/container/project.h"

namespace shoal::manager {
namespace {

const FileUse* use_of(const TaskSpec& task, const TaskFileId& id) {
  const auto found = std::ranges::find(task.files, id, &FileUse::file);
  return found == task.files.end() ? nullptr : &*found;
}

bool has_newest_data(const Store& store, const FileUse* use, const TaskFile& file) {
  if (use == nullptr) return false;
  if (use->data_version == file.data_version) return true;
  const TaskFile* pinned = store.file(file.id, use->data_version);
  return pinned != nullptr && pinned->data == file.data;
}

// After a file was changed back, tasks of an earlier revision have the newest data already. Their
// version is preferred, so that they are not replaced.
uint64_t newest_version_for(const Store& store, const Service& service, const TaskFile& file) {
  const FileUse* current = use_of(service.spec.task, file.id);
  if (has_newest_data(store, current, file)) return current->data_version;
  for (const auto& [revision, task] : service.former) {
    const FileUse* use = use_of(task, file.id);
    if (has_newest_data(store, use, file)) return use->data_version;
  }
  return file.data_version;
}

// Returns the files whose rollout the service has yet to follow.
std::vector<const TaskFile*> awaited_files(const Store& store, const Service& service) {
  std::vector<const TaskFile*> out;
  for (const FileUse& use : service.spec.task.files) {
    const TaskFile* file = store.file(use.file);
    if (file == nullptr || file->rollout_index <= service.files_index) continue;
    if (!has_newest_data(store, &use, *file)) out.push_back(file);
  }
  return out;
}

bool in_same_stack(const Service& service, const TaskFile& file) {
  const auto ours = service.spec.labels.find(kStackLabel);
  const auto theirs = file.labels.find(kStackLabel);
  return ours != service.spec.labels.end() && theirs != file.labels.end() &&
         ours->second == theirs->second;
}

void keep_pins(const Store& store, const Service* before, TaskSpec& task) {
  for (FileUse& use : task.files) {
    const FileUse* had = before == nullptr ? nullptr : use_of(before->spec.task, use.file);
    const TaskFile* file = store.file(use.file);
    use.data_version = had != nullptr    ? had->data_version
                       : file != nullptr ? file->data_version
                                         : 1;
    use.templated = file != nullptr && !file->template_driver.empty();
  }
}

}  // namespace

void pin_files(const Store& store, const Service* before, TaskSpec& task, bool new_revision) {
  keep_pins(store, before, task);
  if (before == nullptr) return;
  // Other pins would run a job again, which a new version alone must not do.
  if (before->is_job() && !new_revision && task == before->spec.task) return;
  for (const TaskFile* file : awaited_files(store, *before)) {
    const uint64_t version = newest_version_for(store, *before, *file);
    for (FileUse& use : task.files) {
      if (use.file == file->id) use.data_version = version;
    }
  }
}

bool joins_file_update(const Service& service, const UpdateService& op) {
  return !op.rollback && op.spec_version != 0 &&
         op.spec_version == service.spec_version_before_files;
}

void note_pins(const Store& store, Service& created) {
  for (const FileUse& use : created.spec.task.files) {
    const TaskFile* file = store.file(use.file);
    if (file != nullptr) created.files_index = std::max(created.files_index, file->rollout_index);
  }
}

void note_pins(const Store& store, const Service& before, const UpdateService& op, Service& after) {
  // A rollout that neither a rollback nor an unchanged job has followed still waits.
  const bool followed = !op.rollback && after.spec.task != before.spec.task;
  if (followed || awaited_files(store, before).empty()) note_pins(store, after);
  const bool only_files = followed && !op.new_revision && op.spec == before.spec;
  after.spec_version_before_files = only_files ? before.spec_version : 0;
  if (joins_file_update(before, op)) after.previous = before.previous;
}

std::optional<WallTime> files_due_at(const Store& store, const Service& service) {
  std::optional<WallTime> due;
  if (service.is_job()) return due;
  for (const TaskFile* file : awaited_files(store, service)) {
    const Duration delay = in_same_stack(service, *file) ? kStackRolloutDelay : kRolloutDelay;
    due = std::max(due.value_or(WallTime()), file->rollout_at + delay);
  }
  return due;
}

UpdateService file_update_of(const Service& service) {
  UpdateService op;
  op.id = service.id;
  op.spec_version = service.spec_version;
  op.spec = service.spec;
  op.ingress_vip = true;  // A rollout implies that all managers know this field.
  return op;
}

std::vector<const Service*> users_of_other_data(const Store& store, const TaskFile& file) {
  std::vector<const Service*> out = store.services();
  std::erase_if(out, [&](const Service* service) {
    const FileUse* use = use_of(service->spec.task, file.id);
    return use == nullptr || has_newest_data(store, use, file);
  });
  return out;
}

std::set<FileVersion> pinned_versions(const Store& store) {
  std::set<FileVersion> out;
  const auto add = [&out](const TaskSpec& task) {
    for (const FileUse& use : task.files) out.emplace(use.file, use.data_version);
  };
  const auto is_known = [&out](const FileUse& use) {
    return out.contains({use.file, use.data_version});
  };
  for (const auto& [project, history] : store.histories()) {
    for (const Release& release : history.releases) {
      out.insert(release.files.begin(), release.files.end());
    }
  }
  for (const Service* service : store.services()) {
    add(service->spec.task);
    if (service->previous) add(service->previous->task);
    if (service->earlier) add(service->earlier->task);
    for (const auto& former : service->former) {
      if (std::ranges::all_of(former.second.files, is_known)) continue;
      const auto runs_it = [&former](const Task* task) {
        return task->revision == former.first && !task->is_over();
      };
      if (std::ranges::any_of(store.tasks_of(service->id), runs_it)) add(former.second);
    }
  }
  return out;
}

bool may_release_pin(const Store& store, const Change& change) {
  if (const auto* task = std::get_if<Task>(&change.object)) {
    if (!change.removed && !task->is_over()) return false;
    // A service that was removed, or has dropped the revision, has a change of its own.
    const Service* service = store.service(task->service_id);
    if (service == nullptr) return false;
    const auto former = service->former.find(task->revision);
    return former != service->former.end() && former->second.files != service->spec.task.files;
  }
  return std::holds_alternative<Service>(change.object) ||
         std::holds_alternative<TaskFile>(change.object) ||
         std::holds_alternative<ProjectHistory>(change.object);
}

}  // namespace shoal::manager
