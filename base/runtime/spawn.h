// Starts a child process that has only the descriptors that the caller names.
//
// O_CLOEXEC is not enough, because Asio and other libraries open sockets without it. A child that
// outlives the daemon would keep those ports bound.
//
// Thread rule: any thread.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

namespace shoal {

struct SpawnOptions {
  static constexpr int kDevNull = -1;

  std::vector<std::string> arguments;
  // The child's descriptor N is a copy of descriptors[N]. One that is not open becomes /dev/null.
  std::vector<int> descriptors = {kDevNull, kDevNull, kDevNull};
  // If this is empty, the first argument is searched in PATH.
  std::string path{};
  char* const* environment = nullptr;  // Null means the environment of this process.
  bool new_session = false;
};

// Returns 0 and sets `pid`, or returns an errno value. The child has no blocked signals.
[[nodiscard]] int spawn_process(SpawnOptions options, pid_t& pid);

}  // namespace shoal
