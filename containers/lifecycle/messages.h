// The inputs and the effects of a container's lifecycle core (core.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/types/result.h"
#include "containers/lifecycle/state.h"

namespace shoal::worker::lifecycle {

// Identifies a request. Each request gets exactly one Reply, except a Wait whose client hangs up.
using ClientId = uint64_t;
inline constexpr ClientId kNoClient = 0;

// The first request for a new container.
struct Create {};
// The first request for a container of an earlier daemon. The reply does not wait for the cleanup.
struct Adopt {
  State stored;
  std::optional<Task> listed;  // It is absent if containerd's list of tasks omits the container.
  WallTime booted_at;
  bool has_leases = false;  // as in StepDone
};
struct Start {
  bool lacks_files = false;  // The container has secrets or configs, and the client has not.
};
struct Stop {
  uint32_t signal = kSigTerm;
  std::optional<Duration> timeout;
  bool restarting = false;  // It starts again, so auto_remove does not apply.
  bool silent = false;      // There is no event "stop".
};
struct Kill {
  uint32_t signal = kSigKill;
};
struct Pause {};
struct Unpause {};
// Connects or disconnects a network. The shell knows which, and does it in Step::kChangeNetworks.
struct ChangeNetworks {};
struct Remove {
  bool force = false;
  bool volumes = false;  // Its anonymous volumes are removed too.
};
// Completes a removal that an earlier daemon began.
struct FinishRemoval {};
// Succeeds once the state is known and all earlier requests have been handled.
struct Settle {};
struct Wait {
  enum class Until : uint8_t {
    kInactive,    // It neither runs nor restarts.
    kNotRunning,  // The same, or its next exit.
    kNextExit,
    kRemoved,
  };
  Until until = Until::kInactive;
};

struct Request {
  using Command = std::variant<Create, Adopt, Start, Stop, Kill, Pause, Unpause, ChangeNetworks,
                               Remove, FinishRemoval, Settle, Wait>;
  ClientId client = kNoClient;
  Command command;
};

template <typename... Commands>
bool is_one_of(const Request::Command& command) {
  return (std::holds_alternative<Commands>(command) || ...);
}

// The client has left. An operation that it requested still runs to its end.
struct HangUp {
  ClientId client = kNoClient;
};
// It takes effect immediately, even in the middle of an operation.
struct Reconfigure {
  Settings settings;
};
// Answers Watch.
struct Exited {
  uint64_t run = 0;
  int32_t exit_code = 0;
};
struct OutOfMemory {
  uint64_t run = 0;
};
// One of its endpoints may have been lost, suspended or given back.
struct ReviewNetworks {};
// All containers whose namespaces it shares are running.
struct OwnersRun {
  std::optional<uint64_t> outdated_run;  // This run is in a namespace of an owner's earlier run.
};

struct ProbeResult {
  WallTime started_at;
  WallTime finished_at;
  int32_t exit_code = 0;
  std::string output;
};
// Answers Probe.
struct Probed {
  uint64_t probe = 0;
  std::optional<ProbeResult> result;  // It is absent if containerd could not be reached.
};

// Answers Step. After kUnavailable or kDeadlineExceeded, the step may still have taken effect.
struct StepDone {
  Status status;
  Task task;                // from kInspectTask; kCreateTask reports only the pid
  bool oom_killed = false;  // from kCheckOom
  bool has_leases = false;  // The container has leases that kReleaseLeases must end.
};

using Input = std::variant<Request, HangUp, Reconfigure, Exited, OutOfMemory, Probed,
                           ReviewNetworks, OwnersRun, StepDone>;

// Blocking work. At most one step is in progress.
struct Step {
  enum class Kind : uint8_t {
    kCreate,          // Creates the directory, the snapshot, the volumes and the record.
    kPrepare,         // Holds the volumes, and updates the OCI spec.
    kCreateTask,      // Creates the process and its namespaces, but does not run the program.
    kAttach,          // Connects the process `pid` to its networks.
    kStartTask,       // Runs the program.
    kSignal,          // Sends `signal` to the first process, or to `all`.
    kPause,           // Freezes the processes.
    kResume,          // Thaws the processes.
    kInspectTask,     // Reports the task's state.
    kCheckOom,        // Reads the cgroup's count of OOM kills.
    kDeleteTask,      // Succeeds if no task is left.
    kDetach,          // Removes the endpoints, but keeps their leases. It cannot fail.
    kRelease,         // Releases the volumes, and hangs up attached clients. It cannot fail.
    kAbortStart,      // Does the same after a failed start, and ends the logger. It cannot fail.
    kFindEndpoints,   // Records the endpoints of a start that was never saved.
    kChangeNetworks,  // Carries out the request of `client`.
    kSave,            // Stores the record with the state that was published last.
    kRemoveSnapshot,  // Marks the removal, and whether `volumes` go too. Removes the snapshot.
    kDeleteRecord,    // Succeeds if no record is left.
    kForget,          // Removes the marked volumes, and frees the name. It cannot fail.
    kReviewNetworks,  // Records the lost networks, and reconnects them. It fails while one waits.
    kReleaseLeases,   // It fails if the stored record would still let a restart use the leases.
  };
  Kind kind = Kind::kSave;
  ClientId client = kNoClient;
  uint32_t pid = 0;
  uint32_t signal = 0;
  bool all = false;
  std::optional<bool> volumes;  // If it is absent, an earlier mark stays.
};

enum class Event : uint8_t {
  kStart,
  kRestart,
  kKill,
  kDie,
  kStop,
  kOom,
  kPause,
  kUnpause,
  kHealthStatus,
};

// Makes `state` visible to clients, atomically with its events.
struct Publish {
  State state;
  std::vector<Event> events;
  uint32_t signal = 0;               // for Event::kKill
  std::optional<ProbeResult> probe;  // a new entry of the health log
  bool notify = false;               // The change matters to the task runner.
};
// Waits for the exit of the first process, without blocking other effects.
struct Watch {
  uint64_t run = 0;
  bool adopted = false;
};
// Runs the health check once, within its timeout and without blocking other effects.
struct Probe {
  uint64_t probe = 0;
};
struct Reply {
  ClientId client = kNoClient;
  Status status;
  int32_t exit_code = 0;
};

// The shell carries out the effects in order.
using Effect = std::variant<Step, Publish, Watch, Probe, Reply>;

}  // namespace shoal::worker::lifecycle
