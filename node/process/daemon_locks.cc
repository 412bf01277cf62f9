#include "node/process/daemon_locks.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "base/runtime/files.h"

namespace shoal::node {

Result<UniqueFd> lock_run_dir(const std::string& run_dir, RunDirUser user) {
  SHOAL_TRY(make_directories(run_dir));
  const bool daemon = user == RunDirUser::kDaemon;
  UniqueFd directory(open(run_dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  struct flock mark{};
  mark.l_type = F_RDLCK;
  if (daemon && directory.valid()) fcntl(directory.get(), F_OFD_SETLK, &mark);
  if (directory.valid() && flock(directory.get(), (daemon ? LOCK_SH : LOCK_EX) | LOCK_NB) == 0) {
    return directory;
  }
  if (errno != EWOULDBLOCK) {
    const std::string reason = std::strerror(errno);
    return internal_error("cannot lock the run directory " + run_dir + ": " + reason);
  }
  if (daemon) {
    return conflict("`shoald --cleanup` is using the run directory " + run_dir +
                    ": try again when it has finished");
  }
  return conflict("shoald is running with the run directory " + run_dir);
}

Status require_no_other_daemon() {
  namespace fs = std::filesystem;
  struct stat own{};
  if (stat("/proc/self/ns/net", &own) != 0) return ok_status();
  std::error_code error;
  for (fs::directory_iterator at("/proc", error), end; !error && at != end; at.increment(error)) {
    const std::string pid = at->path().filename();
    if (pid.find_first_not_of("0123456789") != pid.npos || pid == std::to_string(getpid())) {
      continue;
    }
    const Result<std::string> name = read_file(at->path() / "comm");
    if (!name || *name != "shoald\n") continue;
    // Any user can give a process that name, but a daemon runs as root.
    struct stat process{};
    struct stat netns{};
    if (stat(at->path().c_str(), &process) == 0 && process.st_uid == 0 &&
        stat((at->path() / "ns/net").c_str(), &netns) == 0 && netns.st_ino == own.st_ino) {
      return conflict("shoald is running in this network namespace (pid " + pid + ")");
    }
  }
  return ok_status();
}

}  // namespace shoal::node
