// The settings and the state of one container, as its lifecycle core (core.h) sees them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/types/time.h"
#include "containers/lifecycle/restart.h"

namespace shoal::worker::lifecycle {

inline constexpr uint32_t kSigKill = 9;
inline constexpr uint32_t kSigTerm = 15;
inline constexpr Duration kDefaultStopTimeout = std::chrono::seconds(10);  // Docker's
inline constexpr Duration kKillTimeout = std::chrono::seconds(10);  // from SIGKILL to the exit

// What the shell observes whenever it calls the core.
struct Moment {
  Instant now;
  WallTime wall;
  bool host_stopping = false;  // The host is shutting down.
};

struct HealthSettings {
  Duration interval{};
  Duration start_period{};
  Duration start_interval{};  // Zero selects the default.
  uint32_t retries = 0;
};

struct Settings {
  std::string id;
  std::string name;
  RestartPolicy restart;
  bool auto_remove = false;
  bool is_task = false;  // It belongs to a service.
  bool has_memory_limit = false;
  std::optional<uint32_t> stop_signal;
  Duration stop_timeout = kDefaultStopTimeout;
  std::optional<HealthSettings> health;
};

enum class Phase : uint8_t { kCreated, kRunning, kRestarting, kExited };
enum class Health : uint8_t { kNone, kStarting, kHealthy, kUnhealthy };

// A restart that has begun. It is saved, so that it is finished without its client or its daemon.
struct PendingRestart {
  uint32_t signal = 0;  // It is 0 once the signal has been sent.
  Duration timeout{};

  friend bool operator==(const PendingRestart&, const PendingRestart&) = default;
};

struct State {
  Phase phase = Phase::kCreated;
  bool paused = false;  // A paused container is still running, as in Docker.
  uint32_t pid = 0;
  int32_t exit_code = 0;
  WallTime started_at;
  WallTime finished_at;
  uint32_t restarts = 0;  // since a client started it, including a restart that is pending
  std::string error;      // why its last start failed
  bool stopped = false;   // A client asked it to exit, so the restart policy does not apply.
  bool oom_killed = false;
  Health health = Health::kNone;
  uint32_t failing_streak = 0;
  std::optional<PendingRestart> pending_restart{};

  // The fields below are not saved.
  uint64_t run = 0;     // It counts the starts. An input about another run is ignored.
  bool settled = true;  // It is false while the state of containerd's task is unknown.

  bool is_running() const { return phase == Phase::kRunning; }
  bool is_active() const { return is_running() || phase == Phase::kRestarting; }

  void begin_run(uint32_t process, WallTime at, bool has_health_check) {
    *this = {.phase = Phase::kRunning,
             .pid = process,
             .started_at = at,
             .restarts = restarts,
             .health = has_health_check ? Health::kStarting : Health::kNone,
             .run = run + 1};
  }
  void end_run(int32_t code, WallTime at) {
    phase = Phase::kExited;
    exit_code = code;
    finished_at = at;
    pid = 0;
    health = Health::kNone;
    paused = false;
    settled = true;
  }

  friend bool operator==(const State&, const State&) = default;
};

// containerd's task of the container.
struct Task {
  enum class Status : uint8_t { kAbsent, kUnknown, kCreated, kRunning, kPaused, kStopped };
  Status status = Status::kAbsent;
  uint32_t pid = 0;
  int32_t exit_code = 0;
  WallTime started_at;  // for a live process
  WallTime exited_at;   // for a stopped one

  bool is_live() const { return status == Status::kRunning || status == Status::kPaused; }
};

}  // namespace shoal::worker::lifecycle
