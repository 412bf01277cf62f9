#include "cli/migrate/node/compose_projects.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <filesystem>

#include "base/runtime/file_tree.h"
#include "base/runtime/files.h"
#include "base/types/format.h"
#include "cli/migrate/node/survey.h"
#include "cli/migrate/plan/service.h"

namespace shoal::cli::migrate {
namespace {

// The report of a step is limited to 1 MB.
constexpr size_t kMaxVolumesOnDisk = 2000;

bool is_same_inode(const std::string& one, const std::string& other) {
  struct statx first{};
  struct statx second{};
  // Cached attributes suffice, and a file server may be down.
  return statx(AT_FDCWD, one.c_str(), AT_STATX_DONT_SYNC, STATX_INO, &first) == 0 &&
         statx(AT_FDCWD, other.c_str(), AT_STATX_DONT_SYNC, STATX_INO, &second) == 0 &&
         first.stx_ino == second.stx_ino && first.stx_dev_major == second.stx_dev_major &&
         first.stx_dev_minor == second.stx_dev_minor;
}

// A mount follows its directory through a rename, which the container's record does not.
bool writes_to(const Value& container, const std::string& storage) {
  const std::string root = format("/proc/{}/root", at(container, "State.Pid").text());
  for (const Value& mount : items_at(container, "Mounts")) {
    if (!flag_at(mount, "RW")) continue;
    if (text_at(mount, "Name") == storage) return true;
    if (!storage.starts_with('/')) continue;
    if (is_same_inode(root + text_at(mount, "Destination"), storage) ||
        is_same_inode(text_at(mount, "Source"), storage)) {
      return true;
    }
  }
  return false;
}

// Returns the project and the service of a task, or of a container of `compose up`.
std::pair<std::string, std::string> project_and_service(const Value& container) {
  const std::string stack = entry_at(container, "Labels", kStackLabel);
  const std::string service = entry_at(container, "Labels", kServiceLabel);
  if (service.starts_with(stack + "_")) return {stack, service.substr(stack.size() + 1)};
  return {compose_label(container, "project"), compose_label(container, "service")};
}

}  // namespace

Result<Value> containers_started_at_boot(Engine& docker, const std::string& project) {
  const Value list = SHOAL_TRY(docker.get("/containers/json?all=1"));
  Value names = Value::array();
  for (const Value& container : items_at(list, "")) {
    if (compose_label(container, "project") != project) continue;
    const std::string path = format("/containers/{}/json", text_at(container, "Id"));
    const std::optional<Value> details = SHOAL_TRY(docker.find(path));
    if (details && text_at(*details, "HostConfig.RestartPolicy.Name") == "always") {
      names.push(container_name(container));
    }
  }
  return names;
}

Status keep_stopped_at_boot(Engine& docker, const std::string& project) {
  const Value names = SHOAL_TRY(containers_started_at_boot(docker, project));
  Value update;
  put(update, "RestartPolicy.Name", "unless-stopped");
  for (const std::string& name : texts_at(names, "")) {
    SHOAL_TRY(docker.post(format("/containers/{}/update", url_text(name)), update));
  }
  return ok_status();
}

Value volumes_on_disk(const std::string& daemon_json) {
  const Result<std::string> text = read_file(daemon_json);
  const Result<Value> settings = parse_document(text ? *text : "{}");
  std::string root = settings ? text_at(*settings, "data-root") : "";
  if (root.empty()) root = "/var/lib/docker";
  Value::Object found;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(root + "/volumes", error), end;
       !error && entry != end && found.size() < kMaxVolumesOnDisk; entry.increment(error)) {
    const std::string name = entry->path().filename();
    const std::string files = entry->path() / "_data";
    std::error_code unreadable;
    if (!is_anonymous_volume(name) && !std::filesystem::is_empty(files, unreadable) &&
        !unreadable) {
      found.emplace_back(name, files);
    }
  }
  return found;
}

Result<Value::Array> find_writers(Engine& engine, const Value& wanted) {
  const Value list = SHOAL_TRY(engine.get("/containers/json"));
  Value::Array writers;
  for (const Value& container : items_at(list, "")) {
    const auto [project, service] = project_and_service(container);
    const Value* const places = at(wanted, "Services").find(service);
    if (places == nullptr || project == text_at(wanted, "Project")) continue;
    const std::string path = format("/containers/{}/json", text_at(container, "Id"));
    const std::optional<Value> details = SHOAL_TRY(engine.find(path));
    const std::string origin = compose_label(container, "project.working_dir");
    const bool same = !origin.empty() &&
                      (!may_exist(origin) || is_same_inode(origin, text_at(wanted, "Directory")));
    for (const std::string& storage : texts_at(*places, "")) {
      if (!details || !writes_to(*details, storage)) continue;
      writers.push_back(Value::object({{"Service", service},
                                       {"Storage", storage},
                                       {"Project", project},
                                       {"SameDirectory", same}}));
    }
  }
  return writers;
}

}  // namespace shoal::cli::migrate
