#include "base/runtime/spawn.h"

#include <fcntl.h>
#include <spawn.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

#include "base/runtime/unique_fd.h"

namespace shoal {
namespace {

// The copies lie above all targets, so that placing one descriptor does not overwrite another.
int place_descriptors(const std::vector<int>& descriptors, std::vector<UniqueFd>& copies,
                      posix_spawn_file_actions_t& actions) {
  const int count = static_cast<int>(descriptors.size());
  int target = 0;
  for (const int descriptor : descriptors) {
    const int copy = fcntl(descriptor, F_DUPFD_CLOEXEC, count);
    if (copy < 0 && errno != EBADF) return errno;
    copies.emplace_back(copy);
    const int error =
        copy < 0 ? posix_spawn_file_actions_addopen(&actions, target, "/dev/null", O_RDWR, 0)
                 : posix_spawn_file_actions_adddup2(&actions, copy, target);
    if (error != 0) return error;
    ++target;
  }
  return posix_spawn_file_actions_addclosefrom_np(&actions, count);
}

}  // namespace

int spawn_process(SpawnOptions options, pid_t& pid) {
  std::vector<char*> argv;
  argv.reserve(options.arguments.size() + 1);
  for (std::string& argument : options.arguments) argv.push_back(argument.data());
  argv.push_back(nullptr);

  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t none;
  sigemptyset(&none);
  posix_spawnattr_setsigmask(&attributes, &none);
  const int flags = POSIX_SPAWN_SETSIGMASK | (options.new_session ? POSIX_SPAWN_SETSID : 0);
  posix_spawnattr_setflags(&attributes, static_cast<short>(flags));

  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  std::vector<UniqueFd> copies;
  int error = place_descriptors(options.descriptors, copies, actions);
  if (error == 0) {
    const std::string& path = options.path.empty() ? options.arguments.at(0) : options.path;
    error = posix_spawnp(&pid, path.c_str(), &actions, &attributes, argv.data(),
                         options.environment != nullptr ? options.environment : environ);
  }
  posix_spawn_file_actions_destroy(&actions);
  posix_spawnattr_destroy(&attributes);
  return error;
}

}  // namespace shoal
