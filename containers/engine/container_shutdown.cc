#include "containers/engine/container_shutdown.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <thread>

#include "containers/engine/container_stopper.h"
#include "containers/host/apparmor.h"
#include "containers/logs/log_pipes.h"
#include "containers/table/container.h"
#include "containers/volumes/volume_drivers.h"

namespace shoal::worker {
namespace {

namespace fs = std::filesystem;

// A daemon that saves no further exit for this long is taken to hang.
constexpr std::chrono::seconds kSaveTimeout{15};
constexpr std::chrono::milliseconds kSavePollInterval{100};

std::vector<fs::path> subdirectories(const fs::path& directory) {
  std::vector<fs::path> found;
  std::error_code error;
  for (fs::directory_iterator at(directory, error), end; !error && at != end; at.increment(error)) {
    std::error_code ignored;
    if (at->is_directory(ignored)) found.push_back(at->path());
  }
  return found;
}

// Returns the cgroups that runc creates above the containers' own. Version 1 has one for each
// controller.
std::vector<fs::path> parent_cgroups(const std::string& name) {
  const fs::path root = "/sys/fs/cgroup";
  std::error_code error;
  if (fs::exists(root / "cgroup.controllers", error)) return {root / name};
  std::vector<fs::path> parents = subdirectories(root);
  for (fs::path& controller : parents) controller /= name;
  return parents;
}

// Containers outlive containerd, but a host without containers does not need containerd.
std::vector<Error> errors_of_listing(const Error& error, const std::string& space) {
  const auto has_children = [](const fs::path& path) { return !subdirectories(path).empty(); };
  if (error.code == ErrorClass::kUnavailable &&
      std::ranges::none_of(parent_cgroups(space), has_children)) {
    return {};
  }
  return {error.wrap("cannot stop containers")};
}

// Returns the records that still say "running", once the daemon has had its time to save them.
Result<std::vector<containers::Container>> wait_for_saved_exits(
    Containerd& client, const std::function<bool()>& daemon_runs) {
  size_t fewest = SIZE_MAX;
  std::chrono::steady_clock::time_point deadline;
  while (true) {
    std::vector<containers::Container> unsaved = SHOAL_TRY(list_container_records(client));
    std::erase_if(unsaved, [](const containers::Container& record) {
      return record.status().state() != containers::ContainerStatus::RUNNING;
    });
    const auto now = std::chrono::steady_clock::now();
    if (unsaved.size() < fewest) deadline = now + kSaveTimeout;
    fewest = std::min(fewest, unsaved.size());
    if (unsaved.empty() || now >= deadline || !daemon_runs()) return unsaved;
    std::this_thread::sleep_for(kSavePollInterval);
  }
}

}  // namespace

// Deleting the task ends its shim, unmounts its root file system and removes its cgroup.
Status ContainerShutdown::delete_stopped_task(const std::string& id,
                                              const std::vector<containers::Volume>& volumes) {
  LoggerControl logger(directory_ + "/" + id + "/io/");
  logger.send(kDrainCommand);
  containerd::DeleteTaskRequest request;
  request.set_container_id(id);
  const auto deleted = containerd_.call(kDeleteTask, request);
  if (!deleted && deleted.error().code != ErrorClass::kNotFound) return deleted.error();
  logger.finish(kQuitCommand);
  Status result = ok_status();
  for (const containers::Volume& volume : volumes) {
    if (volume.options().empty()) continue;
    const Status released = volumes_.release(volume.name(), id);
    if (!released) result = released.error().wrap("volume " + volume.name());
  }
  // The next daemon sends the Unmount calls that get no response in time.
  VolumePlugins plugins({.change_timeout = std::chrono::seconds(10)}, {});
  PluginMounts(directory_ + kPluginMountsDirectory, plugins).release(id);
  return result;
}

// The next daemon finds a running container without a task, and applies the restart policy.
std::vector<Error> ContainerShutdown::shut_down() {
  const auto all = stop_container_processes(containerd_);
  std::vector<Error> errors;
  if (!all) {
    errors = errors_of_listing(all.error(), containerd_.space());
    if (!errors.empty()) return errors;
  } else {
    const std::vector<containers::Volume> volumes = volumes_.list();
    for (const StoppedContainer& each : *all) {
      const Status deleted =
          each.error ? Status(*each.error) : delete_stopped_task(each.record.id(), volumes);
      if (deleted) continue;
      errors.push_back(deleted.error().wrap("cannot stop container " + each.record.spec().name()));
    }
  }
  // The kernel refuses to remove a cgroup that is in use.
  for (const fs::path& cgroup : parent_cgroups(containerd_.space())) rmdir(cgroup.c_str());
  if (const Status unloaded = AppArmor(directory_).unload_default(); !unloaded) {
    errors.push_back(unloaded.error());
  }
  return errors;
}

std::vector<Error> ContainerShutdown::stop_with_host(const std::function<bool()>& daemon_runs) {
  const auto all = stop_container_processes(containerd_);
  if (!all) return errors_of_listing(all.error(), containerd_.space());
  std::vector<Error> errors;
  const auto fail = [&errors](const containers::Container& record, const Error& error) {
    errors.push_back(error.wrap("cannot stop container " + record.spec().name()));
  };
  std::map<std::string, int32_t> exit_codes;
  for (const StoppedContainer& each : *all) {
    if (each.exit_code) exit_codes[each.record.id()] = *each.exit_code;
    if (each.error) fail(each.record, *each.error);
  }
  const auto unsaved = wait_for_saved_exits(containerd_, daemon_runs);
  if (!unsaved) {
    errors.push_back(unsaved.error().wrap("cannot save the containers' exit codes"));
    return errors;
  }
  const std::vector<containers::Volume> volumes = volumes_.list();
  for (const containers::Container& record : *unsaved) {
    const auto code = exit_codes.find(record.id());
    if (code == exit_codes.end()) continue;
    // From this state, the next daemon handles the exit as if it had just seen it. It releases the
    // endpoints, and applies --rm and the restart policy.
    containers::Container exited = record;
    containers::ContainerStatus& status = *exited.mutable_status();
    status.set_state(containers::ContainerStatus::RESTARTING);
    status.set_exit_code(code->second);
    if (is_task_spec(record.spec())) status.set_stopped(true);
    if (const Status saved = store_record(containerd_, exited); !saved) {
      fail(record, saved.error());
    }
    if (const Status deleted = delete_stopped_task(record.id(), volumes); !deleted) {
      fail(record, deleted.error());
    }
  }
  return errors;
}

}  // namespace shoal::worker
