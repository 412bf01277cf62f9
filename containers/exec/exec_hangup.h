// A command of `shoal service exec` must not outlive its client. If the daemon dies first, a marker
// beside the command's pipes tells the next daemon to stop the command.
#pragma once

#include <string>

#include "base/runtime/crew.h"
#include "containers/containerd/task_calls.h"

namespace shoal::worker {

// The marker is a named pipe that no process opens. Its name is the exec's ID with this suffix.
inline constexpr char kHangupMarker[] = ".hup";

// Sends SIGHUP to the exec's process group, and later SIGKILL if the process has not exited.
// Blocks.
void hang_up_exec(Containerd& containerd, Crew& crew, const std::string& container,
                  const std::string& exec);

}  // namespace shoal::worker
