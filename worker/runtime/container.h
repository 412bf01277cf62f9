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
#include "proto/containers.pb.h"
#include "worker/runtime/containerd/containerd.h"
#include "worker/runtime/containerd/oci_spec.h"
#include "worker/runtime/exec/exec.h"
#include "worker/runtime/files/copy_gate.h"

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

// A caller of Containers::wait_for().
struct Watcher {
  bool until_removed = false;
  std::function<void(Result<int32_t>)> done;
  std::function<bool()> is_abandoned;
};

struct Container {
  std::mutex turn;         // of who changes its state
  std::mutex rename_lock;  // taken before the turn of any container
  // Held exclusively to pause or unpause it, and shared to start an exec or to deliver a signal. It
  // is taken after the turn.
  std::shared_mutex freezer_lock;
  CopyGate copies;

  // Guarded by `turn`. It is open if a client ended the input before the start, and keeps what that
  // client wrote in the pipe.
  UniqueFd closed_input;

  // Guarded by ContainerTable::mutex().
  containers::Container record;
  std::string project;  // its stack or Compose project (container_project.h); may be empty
  OciProcess process;   // the first
  // Of its root file system, as containerd told when it made that; for the first start.
  std::vector<containerd::Mount> rootfs;
  bool made = false;  // containerd knows it
  bool gone = false;
  bool settled = true;      // false from adoption until containerd has reported its task's state
  uint64_t run = 0;         // counts its starts: what is about another one is void
  Duration last_delay{};    // before it was started again; zero: somebody started it
  size_t readers = 0;       // of its log; for ContainerLogs
  bool awaited = false;     // a reader was announced and has not come yet
  bool restarting = false;  // `restart` stops it, so its next exit does not remove it
  std::vector<std::function<void(Result<int32_t>)>> waiters;
  bool stop_event_due = false;     // Its next exit is followed by the event "stop".
  bool restart_event_due = false;  // Its next start is followed by the event "restart".
  std::vector<Watcher> watchers;
  std::map<std::string, Exec> execs;                     // by containerd's IDs; for ExecProcesses
  std::deque<containers::HealthCheckResult> health_log;  // oldest first; not persisted

  int64_t resumed_at = 0;  // when its last pause ended

  bool is_task() const { return spec().labels().contains("com.docker.swarm.task.id"); }
  const std::string& id() const { return record.id(); }
  const containers::ContainerSpec& spec() const { return record.spec(); }
  bool is_running() const {
    return record.status().state() == containers::ContainerStatus::RUNNING;
  }
  // Runs, or will again without anybody's doing.
  bool is_active() const {
    return is_running() || record.status().state() == containers::ContainerStatus::RESTARTING;
  }
  // A process of it has begun to run. `at`: nanoseconds since 1970.
  void note_start(uint32_t pid, int64_t at) {
    containers::ContainerStatus& status = *record.mutable_status();
    status.set_state(containers::ContainerStatus::RUNNING);
    status.set_pid(pid);
    status.set_started_at(at);
    status.clear_finished_at();
    status.clear_exit_code();
    status.clear_stopped();
    status.clear_paused();
    status.clear_oom_killed();
    status.clear_failing_streak();
    status.set_health(spec().health().test().empty() ? "" : "starting");
  }
  // When its task ended, if that was after what is written of it: that it runs is written down once
  // it does, and who is killed just then has not. 0: it did not.
  int64_t ended_since(const containerd::Process* task) const {
    if (task == nullptr || task->status() != containerd::STOPPED) return 0;
    const int64_t at = task->exited_at().seconds() * 1'000'000'000 + task->exited_at().nanos();
    return at > record.status().finished_at() ? at : 0;
  }
};

}  // namespace shoal::worker
