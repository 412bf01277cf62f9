// Secrets and configs, as every front door asks for them. As commands.h and queries.h.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "manager/control/commands.h"

namespace shoal::manager::control {

// Each takes effect once for a request. The file's id is the request's.
Result<Command> create_file_once(const Store& store, const Request& request, TaskFile file,
                                 Draw draw);
Result<Command> remove_file_once(const Store& store, const Request& request, FileKind kind,
                                 std::string_view file, Draw draw);
// Gives `file` the labels of `wanted`, if it has that version (0: any). The name of `wanted` must
// be empty or unchanged. So must its data, unless `replace_data` is set or its labels include
// shoal.update=rolling. In those cases the services that pin other data are updated, even if the
// file has that data already. Returns no command if nothing changes.
Result<std::optional<Command>> update_file(const Store& store, std::string_view file,
                                           const TaskFile& wanted, Draw draw,
                                           bool replace_data = false);

// The users of a file that have yet to run with its newest data, by name.
struct Rollout {
  std::vector<std::string> services;  // Their update to it is under way or paused.
  std::vector<std::string> jobs;
};
Rollout rollout_of(const Store& store, const TaskFile& file);

std::vector<TaskFile> list_files(const Store& store, FileKind kind);  // by name, without data
// With the data of a config, never with a secret's.
Result<TaskFile> inspect_file(const Store& store, FileKind kind, std::string_view file);

// Where a task has it, when `asked` is wished for: a secret below /run/secrets, a config below /,
// unless that is absolute. Empty: by its name.
std::string target_of(const TaskFile& file, const std::string& asked);

}  // namespace shoal::manager::control
