#include "node/host/stop_containers.h"

#include <chrono>
#include <filesystem>
#include <thread>
#include <vector>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "containers/engine/container_shutdown.h"
#include "containers/host/host_shutdown.h"
#include "worker/dataplane/client/floating_ip_client.h"
#include "worker/dataplane/client/supervisor.h"

namespace shoal::node {
namespace {

// The daemon reports the shutdown within three seconds, and the leader waits three more for a slow
// node. The rest allows for an election.
constexpr std::chrono::seconds kDrainTimeout{10};
constexpr std::chrono::milliseconds kDrainPollInterval{50};

bool daemon_runs(const Paths& paths) {
  const Result<FileLock> lock = FileLock::acquire(paths.lock());
  return !lock && lock.error().code == ErrorClass::kConflict;
}

void wait_for_drain(const Paths& paths, const worker::HostShutdown& shutdown) {
  std::error_code error;
  if (!std::filesystem::exists(paths.state_dir + "/node.state", error)) return;
  const auto deadline = std::chrono::steady_clock::now() + kDrainTimeout;
  // Without the daemon, the other nodes stop using this node's tasks when gossip misses it.
  while (!shutdown.is_drained() && daemon_runs(paths)) {
    if (std::chrono::steady_clock::now() >= deadline) {
      return log::warn("shutdown",
                       "no leader confirmed in time that the tasks are out of load balancing "
                       "seconds={}",
                       kDrainTimeout.count());
    }
    std::this_thread::sleep_for(kDrainPollInterval);
  }
}

}  // namespace

Status stop_containers_for_shutdown(const Paths& paths) {
  const worker::HostShutdown shutdown(paths.run_dir);
  Status recorded = make_directories(paths.run_dir);
  if (recorded) recorded = shutdown.begin();
  if (recorded) wait_for_drain(paths, shutdown);
  // Its beacons would make the other nodes keep using the tasks that are stopped next.
  if (!daemon_runs(paths)) {
    if (const Status stopped = worker::dataplane::Supervisor::stop_process(paths.run_dir);
        !stopped) {
      log::warn("shutdown", "cannot stop the data plane process error={}", stopped.error().message);
    }
    if (const Status removed = worker::dataplane::remove_floating_ips_here(); !removed) {
      log::warn("shutdown", "cannot release a floating IP error={}", removed.error().message);
    }
  }
  worker::ContainerShutdown containers(paths.containerd, paths.containers_dir);
  std::vector<Error> errors = containers.stop_with_host([&paths] { return daemon_runs(paths); });
  if (!recorded) errors.push_back(recorded.error().wrap("cannot prevent restarts"));
  for (const Error& error : errors) {
    log::error("shutdown", "shutdown step failed error={}", error.message);
  }
  if (!errors.empty()) {
    return internal_error("some containers may still be running: see the errors above");
  }
  log::info("shutdown", "stopped all containers");
  return ok_status();
}

Status resume_containers(const Paths& paths) {
  return worker::HostShutdown(paths.run_dir).cancel();
}

}  // namespace shoal::node
