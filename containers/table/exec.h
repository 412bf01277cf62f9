// One further process in a running container, as ExecProcesses (exec_processes.h) tracks it.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// The first letter of an exec's id. It tells the next daemon who started the process.
inline constexpr char kUserExec = 'x';
inline constexpr char kHealthExec = 'h';

// Returns the ID that users know, given containerd's ID of a user's exec.
inline std::string exec_id_of(const std::string& exec) {
  return exec.starts_with(kUserExec) ? exec.substr(1) : std::string();
}

inline constexpr int32_t kExecNotStarted = 126;  // Docker's exit code

// Returns the environment of an exec, given that of the container's first process. As in Docker,
// TERM has a default only if the exec itself has a terminal.
std::vector<std::string> exec_environment(std::vector<std::string> env,
                                          const containers::ContainerSpec& spec,
                                          const containers::ExecRequest& request);

struct Exec {
  std::chrono::steady_clock::time_point created = std::chrono::steady_clock::now();
  bool detached = false;    // The process is deleted as soon as it exits.
  bool discarding = false;  // Its client has left.
  bool started = false;
  std::optional<int32_t> exit_code;
  std::vector<std::function<void(Result<int32_t>)>> waiters;

  // Its client has the next word, which one that was interrupted never says.
  bool is_idle() const { return waiters.empty() && (!started || exit_code); }
};

}  // namespace shoal::worker
