// One container, as Containers (containers.h) knows it.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <string>
#include <vector>

#include "base/runtime/unique_fd.h"
#include "containers/containerd/containerd.h"
#include "containers/lifecycle/core.h"
#include "containers/oci/oci_spec.h"
#include "containers/table/copy_gate.h"
#include "containers/table/exec.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// How long something takes, and how much of it containerd.
class Took {
 public:
  // "duration_ms=143 containerd_ms=131"
  std::string text() const {
    const auto milliseconds = [](Duration time) { return std::to_string(time / kUnit); };
    return "duration_ms=" + milliseconds(std::chrono::steady_clock::now() - begun_) +
           " containerd_ms=" + milliseconds(Containerd::waited() - waited_);
  }

 private:
  static constexpr std::chrono::milliseconds kUnit{1};
  const std::chrono::steady_clock::time_point begun_ = std::chrono::steady_clock::now();
  const Duration waited_ = Containerd::waited();
};

// A client of a container's lifecycle core.
struct LifecycleClient {
  // The client's own part of a step: the creation, the change of networks, or what a start adds to
  // the process `pid`. It runs on the thread that drives the container, and never after `done`.
  using Work = std::function<Status(uint32_t pid)>;

  std::function<void(Result<int32_t>)> done;  // It receives the exit code.
  Work work;
  bool waits = false;                  // The request is a Wait.
  std::function<bool()> is_abandoned;  // It must not block. Once it is true, `done` may be dropped.
};

// A container's lifecycle core, with the effects and the clients that LifecycleDriver has not
// served yet.
struct LifecycleQueue {
  std::mutex mutex;  // guards all below
  lifecycle::Core core;
  std::deque<lifecycle::Effect> effects;
  std::map<lifecycle::ClientId, LifecycleClient> clients;
  lifecycle::ClientId last_client = lifecycle::kNoClient;
  bool driven = false;             // A thread is carrying out the effects.
  Instant timer = Instant::max();  // when the crew calls the core next
};

// As Docker's, by which its tools know a task's container, too. Nobody else's container may have
// one of them (kTaskLabels).
inline constexpr char kTaskLabel[] = "com.docker.swarm.task.id";

inline bool is_task_spec(const containers::ContainerSpec& spec) {
  return spec.labels().contains(kTaskLabel);
}

struct Container {
  std::mutex turn;         // of who changes its state
  std::mutex rename_lock;  // taken before the turn of any container
  // Held exclusively to pause or unpause it, and shared to start an exec. It is taken after the
  // turn.
  std::shared_mutex freezer_lock;
  CopyGate copies;
  LifecycleQueue lifecycle;

  // Guarded by `turn`. It is open if a client ended the input before the start, and keeps what that
  // client wrote in the pipe.
  UniqueFd closed_input;
  std::optional<Took> start_time;  // of the last start; guarded by `turn`

  // Guarded by ContainerTable::mutex(). A thread that changes `record` also holds `turn`, so either
  // lock suffices to read it.
  containers::Container record;
  std::string project;  // its stack or Compose project (container_project.h); may be empty
  OciProcess process;   // the first
  // Of its root file system, as containerd told when it made that; for the first start.
  std::vector<containerd::Mount> rootfs;
  bool made = false;  // containerd knows it
  bool gone = false;
  bool admitted = false;  // WriterGuard counts it as running.
  bool settled = true;    // false from adoption until containerd has reported its task's state
  uint64_t run = 0;       // counts its starts: what is about another one is void
  size_t readers = 0;     // of its log; for ContainerLogs
  bool awaited = false;   // a reader was announced and has not come yet
  std::map<std::string, Exec> execs;                     // by containerd's IDs; for ExecProcesses
  std::deque<containers::HealthCheckResult> health_log;  // oldest first; not persisted

  bool is_task() const { return is_task_spec(spec()); }
  const std::string& id() const { return record.id(); }
  const containers::ContainerSpec& spec() const { return record.spec(); }
  bool is_running() const {
    return record.status().state() == containers::ContainerStatus::RUNNING;
  }
  // Runs, or will again without anybody's doing.
  bool is_active() const {
    return is_running() || record.status().state() == containers::ContainerStatus::RESTARTING;
  }
};

}  // namespace shoal::worker
