// Stops all containers as a shutdown of the host does; see containers.h.
//
// The records are not changed. The next daemon finds a running container without a task, as it does
// after a reboot, and applies the restart policy.
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <thread>
#include <vector>

#include "base/runtime/log.h"
#include "worker/runtime/container_record.h"
#include "worker/runtime/containers.h"

namespace shoal::worker {
namespace {

namespace fs = std::filesystem;
using SteadyClock = std::chrono::steady_clock;

constexpr char kLog[] = "containers";
constexpr std::chrono::seconds kDefaultStopTimeout{10};
// systemd gives a service this long at a shutdown, whatever the service asks for.
constexpr std::chrono::seconds kMaxStopTimeout{90};
constexpr std::chrono::seconds kKillTimeout{10};
constexpr std::chrono::minutes kListTimeout{5};
constexpr std::chrono::milliseconds kPollInterval{50};

struct StoppingContainer {
  std::string id;
  std::string name;
  uint32_t signal = SIGTERM;
  std::chrono::seconds timeout = kDefaultStopTimeout;
};

// A container with an unreadable record is stopped with the defaults.
Result<std::vector<StoppingContainer>> list_own_containers(Containerd& client) {
  std::vector<StoppingContainer> all;
  const auto add = [&](const containerd::ListContainerMessage& message) {
    const Result<containers::Container> record = unpack_record(message.container());
    if (!record && record.error().code == ErrorClass::kNotFound) return;
    StoppingContainer& each = all.emplace_back();
    each.id = message.container().id();
    each.name = record ? record->spec().name() : each.id;
    if (!record) return;
    const containers::ContainerSpec& spec = record->spec();
    if (!spec.stop_signal().empty()) {
      if (const Result<uint32_t> signal = parse_signal(spec.stop_signal())) each.signal = *signal;
    }
    if (spec.has_stop_timeout()) {
      each.timeout = std::min(kMaxStopTimeout, std::chrono::seconds(spec.stop_timeout()));
    }
  };
  SHOAL_TRY(client.each(kListContainers, containerd::ListContainersRequest(), kListTimeout, add));
  return all;
}

// A signal that cannot be sent shows up later, when the task cannot be deleted.
void send_signal(Containerd& client, const std::string& id, uint32_t signal) {
  containerd::KillRequest request;
  request.set_container_id(id);
  request.set_signal(signal);
  request.set_all(signal == SIGKILL);
  (void)client.call(kKillTask, request);
  // A paused container receives no signal. For any other, this call fails and changes nothing.
  containerd::TaskRequest task;
  task.set_container_id(id);
  (void)client.call(kResumeTask, task);
}

// Returns kNotFound if the container has no task.
Status wait_for_exit(Containerd& client, const std::string& id, SteadyClock::time_point deadline) {
  containerd::GetTaskRequest request;
  request.set_container_id(id);
  while (SHOAL_TRY(client.call(kGetTask, request)).process().status() != containerd::STOPPED) {
    if (SteadyClock::now() >= deadline) return deadline_exceeded("its process did not exit");
    std::this_thread::sleep_for(kPollInterval);
  }
  return ok_status();
}

// Deleting the task ends its shim, unmounts its root file system and removes its cgroup.
Status delete_task(Containerd& client, const StoppingContainer& container,
                   SteadyClock::time_point signalled) {
  const Status exited = wait_for_exit(client, container.id, signalled + container.timeout);
  if (!exited && exited.error().code == ErrorClass::kNotFound) return ok_status();
  send_signal(client, container.id, SIGKILL);
  SHOAL_TRY(wait_for_exit(client, container.id, SteadyClock::now() + kKillTimeout));
  containerd::DeleteTaskRequest request;
  request.set_container_id(container.id);
  SHOAL_TRY(client.call(kDeleteTask, request));
  log::info(kLog, "stopped a container id={} name={}", container.id, container.name);
  return ok_status();
}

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

}  // namespace

std::vector<Error> Containers::shut_down() {
  const std::vector<fs::path> cgroups = parent_cgroups(containerd_.space());
  const auto all = list_own_containers(containerd_);
  std::vector<Error> errors;
  if (!all) {
    // Containers outlive containerd, but a host without containers does not need containerd.
    const auto has_children = [](const fs::path& path) { return !subdirectories(path).empty(); };
    if (all.error().code != ErrorClass::kUnavailable ||
        std::ranges::any_of(cgroups, has_children)) {
      return {all.error().wrap("cannot stop containers")};
    }
  } else {
    for (const StoppingContainer& each : *all) send_signal(containerd_, each.id, each.signal);
    const SteadyClock::time_point signalled = SteadyClock::now();
    std::vector<containers::Volume> devices = volumes_.list();
    std::erase_if(devices, [](const auto& volume) { return volume.options().empty(); });
    for (const StoppingContainer& each : *all) {
      if (const Status deleted = delete_task(containerd_, each, signalled); !deleted) {
        errors.push_back(deleted.error().wrap("cannot stop container " + each.name));
        continue;
      }
      for (const containers::Volume& volume : devices) {
        const Status released = volumes_.release(volume.name(), each.id);
        if (!released) errors.push_back(released.error().wrap("volume " + volume.name()));
      }
    }
  }
  // The kernel refuses to remove a cgroup that is in use.
  for (const fs::path& cgroup : cgroups) rmdir(cgroup.c_str());
  if (const Status unloaded = apparmor_.unload_default(); !unloaded) {
    errors.push_back(unloaded.error());
  }
  return errors;
}

}  // namespace shoal::worker
