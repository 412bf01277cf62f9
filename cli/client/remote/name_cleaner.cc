#include "cli/client/remote/name_cleaner.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>

#include "base/runtime/client_names.h"
#include "base/runtime/files.h"
#include "base/runtime/hosts_file.h"
#include "base/runtime/spawn.h"
#include "base/types/format.h"

namespace shoal::cli {

Result<UniqueFd> start_name_cleaner(const std::string& domain) {
  std::array<int, 2> ends{-1, -1};
  int error = pipe2(ends.data(), O_CLOEXEC) == 0 ? 0 : errno;
  const UniqueFd input(ends[0]);
  UniqueFd held(ends[1]);
  pid_t pid = 0;
  if (error == 0) {
    error =
        spawn_process({.arguments = {"shoal", kNameCleanerCommand, domain},
                       .descriptors = {input.get(), SpawnOptions::kDevNull, SpawnOptions::kDevNull},
                       .path = "/proc/self/exe",
                       .new_session = true},
                      pid);
  }
  if (error == 0) return held;
  return internal_error(
      format("cannot start the process that cleans up /etc/hosts: {}", std::strerror(error)));
}

int serve_name_cleaner(const std::string& domain) {
  // A service manager sends these to all processes of the command.
  for (const int number : {SIGHUP, SIGINT, SIGTERM}) (void)std::signal(number, SIG_IGN);
  (void)read_all(STDIN_FILENO, "the pipe");
  return set_hosts_lines(ClientNameFiles().hosts, domain, "") ? 0 : 1;
}

}  // namespace shoal::cli
