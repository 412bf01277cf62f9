// Calls of containerd about one container or one of its processes, which several types make. An
// empty `exec` means the container's first process.
//
// Thread rule: that of Containerd. watch_exit() and retry_later() do not block.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/runtime/crew.h"
#include "base/types/backoff.h"
#include "containers/containerd/containerd.h"

namespace shoal::worker {

// While containerd is away, it is asked this often for the end of a process.
inline constexpr std::chrono::seconds kWatchAgain{1};
// A call that is retried passes its last delay on as `waited`.
inline constexpr Backoff kCallBackoff(kWatchAgain, std::chrono::seconds(4));

// Runs `job` after the delay that follows `waited`, and passes that delay to it.
void retry_later(Crew& crew, Duration waited, std::function<void(Duration)> job);

// Runs `exited` on `crew` when the process has exited. The wait survives restarts of containerd.
void watch_exit(Containerd& client, Crew& crew, const std::string& id, const std::string& exec,
                const std::function<void(int32_t exit_code)>& exited, Duration waited = {});
Status signal_process(Containerd& client, const std::string& id, const std::string& exec,
                      uint32_t signal, bool all);
Status resize_terminal(Containerd& client, const std::string& id, const std::string& exec,
                       uint32_t height, uint32_t width);
// The process sees the end of its input when all clients have closed the pipe, too.
Status close_shim_input(Containerd& client, const std::string& id, const std::string& exec);
// Reads the cgroup's count of OOM kills. The cgroup exists until the task is deleted.
Result<bool> has_oom_kills(Containerd& client, const std::string& id);
// Returns the PID of the container's first process, or 0 if it has none.
Result<uint32_t> find_live_pid(Containerd& client, const std::string& id);
// Returns the mounts of the container's root file system.
Result<std::vector<containerd::Mount>> snapshot_mounts(Containerd& client, const std::string& id);

}  // namespace shoal::worker
