// Starts a program that does not outlive this process, however this process ends.
//
// PR_SET_PDEATHSIG alone would miss the program's own children, such as the Docker client's
// plugins, and a process group of its own would cut the program off from the terminal. A
// supervising process therefore adopts and ends all of them.
#pragma once

#include "base/runtime/spawn.h"

namespace shoal::cli {

// Like spawn_process(), but `pid` is the supervisor's. It exits with the program's exit code, or
// with 128 plus a signal. SIGTERM ends the program and its descendants, and so does the end of the
// calling thread.
[[nodiscard]] int spawn_supervised(SpawnOptions options, pid_t& pid);

}  // namespace shoal::cli
