#include "manager/control/files.h"

#include "base/crypto/crypto.h"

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
  return out;
}

}  // namespace

Result<Command> create_file_once(const Store& store, const Request& request, TaskFile file,
                                 Draw draw) {
  const auto before = SHOAL_TRY(store.handled(request.id, request.since));
  file.id = TaskFileId(request.id);
  // Only the managers set these members, and an older manager would ignore them.
  file.data_version = 1;
  file.superseded = false;
  file.rollout_index = 0;
  file.rollout_at = {};
  Command command;
  if (before) {
    command = {draw.now, draw.rng.next(), CreateFile{std::move(file)}};
  } else {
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
                                           const TaskFile& wanted, Draw draw) {
  const TaskFile* found = SHOAL_TRY(store.find_file(wanted.kind, file));
  const std::string noun = noun_of(found->kind);
  const bool same_data = wanted.data.empty() ||
                         crypto::constant_time_equal(as_bytes(wanted.data), as_bytes(found->data));
  if (!same_data || (!wanted.name.empty() && wanted.name != found->name)) {
    return invalid_argument(
        "only updates to Labels are allowed: to change the name or the data of " + noun + " \"" +
        found->name + "\", create a " + noun + " with another name");
  }
  Command command =
      SHOAL_TRY(propose(store, SetFileLabels{found->id, wanted.version, wanted.labels}, draw));
  if (wanted.labels == found->labels) return std::optional<Command>();
  return std::optional(std::move(command));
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
  const std::string& path = asked.empty() ? file.name : asked;
  if (path.starts_with('/')) return path;
  return (file.kind == FileKind::kSecret ? "/run/secrets/" : "/") + path;
}

}  // namespace shoal::manager::control
