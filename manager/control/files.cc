#include "manager/control/files.h"

#include <algorithm>

#include "base/crypto/crypto.h"
#include "manager/store/file_versions.h"
#include "model/rules/file_rules.h"
#include "model/settings/service_labels.h"

namespace shoal::manager::control {
namespace {

// Member by member, so that no secret is copied to be taken away again.
TaskFile shown(const TaskFile& file, bool with_data) {
  TaskFile out;
  out.id = file.id;
  out.kind = file.kind;
  out.name = file.name;
  out.labels = file.labels;
  if (with_data && file.kind == FileKind::kConfig) out.data = file.data;
  out.created_at = file.created_at;
  out.version = file.version;
  out.updated_at = file.updated_at;
  out.unknown = file.unknown;
  out.data_version = file.data_version;
  out.template_driver = file.template_driver;
  return out;
}

// An earlier version accepted any label, so a problem that the file already has is not refused.
Status check_file_labels(const Labels& labels, const Labels& before) {
  const std::vector<LabelProblem> known = find_file_label_problems(before);
  for (const LabelProblem& problem : find_file_label_problems(labels)) {
    if (!problem.refused || std::ranges::count(known, problem) != 0) continue;
    return invalid_argument(problem.cause + ": " + problem.remedy);
  }
  return ok_status();
}

Status check_template(const TaskFile& file) {
  if (!file.template_driver.empty()) SHOAL_TRY(parse_file_template(file));
  return ok_status();
}

// New data for another driver would reach the tasks expanded in the wrong way. Without new data,
// Docker ignores the driver too.
Status check_new_data(const TaskFile& file, const TaskFile& wanted, bool keeps_driver) {
  if (!keeps_driver && wanted.template_driver != file.template_driver) {
    const std::string noun = noun_of(file.kind);
    return invalid_argument("the template driver of " + noun + " \"" + file.name +
                            "\" cannot be changed: create another " + noun);
  }
  TaskFile changed = shown(file, false);
  changed.data = wanted.data;
  return check_template(changed);
}

}  // namespace

Result<Command> create_file_once(const Store& store, const Request& request, TaskFile file,
                                 Draw draw) {
  const auto before = SHOAL_TRY(store.handled(request.id, request.since));
  file.id = TaskFileId(request.id);
  // Only the managers set these members.
  file.data_version = 1;
  file.superseded = false;
  file.rollout_index = 0;
  file.rollout_at = {};
  Command command;
  if (before) {
    command = {draw.now, draw.rng.next(), CreateFile{std::move(file)}};
  } else {
    SHOAL_TRY(check_file_labels(file.labels, {}));
    SHOAL_TRY(check_template(file));
    command = SHOAL_TRY(propose(store, CreateFile{std::move(file)}, draw));
  }
  command.request = request.id;
  command.since = request.since;
  return command;
}

Result<Command> remove_file_once(const Store& store, const Request& request, FileKind kind,
                                 std::string_view file, Draw draw) {
  const auto before = SHOAL_TRY(store.handled(request.id, request.since));
  Command command{draw.now, draw.rng.next(), RemoveFile{}};
  if (!before) {
    const TaskFile* found = SHOAL_TRY(store.find_file(kind, file));
    command = SHOAL_TRY(propose(store, RemoveFile{found->id}, draw));
  }
  command.request = request.id;
  command.since = request.since;
  return command;
}

Result<std::optional<Command>> update_file(const Store& store, std::string_view file,
                                           const TaskFile& wanted, Draw draw, bool replace_data) {
  const TaskFile* found = SHOAL_TRY(store.find_file(wanted.kind, file));
  SHOAL_TRY(check_file_labels(wanted.labels, found->labels));
  const std::string noun = noun_of(found->kind);
  const bool sets_data =
      replace_data || (has_rolling_updates(wanted.labels) && !wanted.data.empty());
  const bool same_data = crypto::constant_time_equal(as_bytes(wanted.data), as_bytes(found->data));
  const std::string refusal = "only updates to Labels are allowed: ";
  const std::string described = noun + " \"" + found->name + "\"";
  if (!wanted.name.empty() && wanted.name != found->name) {
    return invalid_argument(refusal + described + " cannot be renamed, so create another " + noun);
  }
  if (!sets_data && !same_data && !wanted.data.empty()) {
    return invalid_argument(refusal + "to change the data of " + described +
                            " and update its services, add the label shoal.update=rolling to it");
  }
  if (sets_data && !same_data) SHOAL_TRY(check_new_data(*found, wanted, replace_data));
  if (sets_data && (!same_data || !users_of_other_data(store, *found).empty())) {
    SetFileData op{found->id, wanted.version, wanted.labels, wanted.data, !replace_data};
    return std::optional(SHOAL_TRY(propose(store, std::move(op), draw)));
  }
  Command command =
      SHOAL_TRY(propose(store, SetFileLabels{found->id, wanted.version, wanted.labels}, draw));
  if (wanted.labels == found->labels) return std::optional<Command>();
  return std::optional(std::move(command));
}

Rollout rollout_of(const Store& store, const TaskFile& file) {
  Rollout out;
  for (const Service* service : store.services()) {
    const auto& uses = service->spec.task.files;
    if (service->is_job() || std::ranges::count(uses, file.id, &FileUse::file) == 0) continue;
    const UpdateState state = service->update.state;
    const bool unfinished = state == UpdateState::kUpdating || state == UpdateState::kPaused;
    // The status is empty if no task had to be replaced, but tasks may still have to start.
    const bool just_begun = service->version == file.rollout_index;
    if (just_begun || (unfinished && service->spec_version == file.rollout_index)) {
      out.services.push_back(service->spec.name);
    }
  }
  for (const Service* service : users_of_other_data(store, file)) {
    if (service->is_job()) out.jobs.push_back(service->spec.name);
  }
  return out;
}

std::vector<TaskFile> list_files(const Store& store, FileKind kind) {
  std::vector<TaskFile> out;
  for (const TaskFile* file : store.files(kind)) out.push_back(shown(*file, false));
  return out;
}

Result<TaskFile> inspect_file(const Store& store, FileKind kind, std::string_view file) {
  return shown(*SHOAL_TRY(store.find_file(kind, file)), true);
}

std::string target_of(const TaskFile& file, const std::string& asked) {
  return absolute_target(file.kind, asked.empty() ? file.name : asked);
}

}  // namespace shoal::manager::control
