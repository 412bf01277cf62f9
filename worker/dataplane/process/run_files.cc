#include "worker/dataplane/process/run_files.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <cerrno>

#include "vxlan/netlink/errno_error.h"
#include "worker/dataplane/wire/connection.h"

namespace shoal::worker::dataplane {
namespace {

// A daemon that knows this process takes this second lock first (node/process/daemon_locks.h).
bool has_current_daemon(int directory) {
  struct flock lock {};
  lock.l_type = F_WRLCK;
  return fcntl(directory, F_OFD_GETLK, &lock) != 0 || lock.l_type != F_UNLCK;
}

}  // namespace

Result<RunFiles> RunFiles::open(const std::string& run_dir) {
  RunFiles files;
  files.owner_ = geteuid();
  files.directory_ = UniqueFd(::open(run_dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  const int directory = files.directory_.get();
  if (directory < 0) return vxlan::errno_error(errno, "open " + run_dir);
  files.pid_file_ =
      UniqueFd(openat(directory, kPidName, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  const int pid_file = files.pid_file_.get();
  if (pid_file < 0) return vxlan::errno_error(errno, "create " + run_dir + "/" + kPidName);
  if (lockf(pid_file, F_TLOCK, 0) != 0) {
    return conflict("another shoal-dataplane uses the run directory " + run_dir);
  }
  // Only operators and scripts read the text, so a full disk must not keep the process from
  // working.
  const std::string pid = std::to_string(getpid()) + "\n";
  if (ftruncate(pid_file, 0) == 0) {
    [[maybe_unused]] const ssize_t written = write(pid_file, pid.data(), pid.size());
  }

  unlinkat(directory, kSocketName, 0);
  files.listener_ = UniqueFd(socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const sockaddr_un address = socket_address_in(directory);
  umask(0077);
  if (bind(files.listener(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      listen(files.listener(), SOMAXCONN) != 0) {
    return vxlan::errno_error(errno, "listen on " + run_dir + "/" + kSocketName);
  }
  return files;
}

UniqueFd RunFiles::accept() const {
  UniqueFd socket(accept4(listener(), nullptr, nullptr, SOCK_CLOEXEC));
  ucred peer{};
  socklen_t size = sizeof peer;
  if (getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return {};
  return peer.uid == owner_ ? std::move(socket) : UniqueFd();
}

bool RunFiles::removed() const {
  struct stat file {};
  return fstat(pid_file_.get(), &file) == 0 && file.st_nlink == 0;
}

// Every daemon holds a shared lock on the run directory. A test of that lock would make a daemon
// that starts at that moment fail, so it is made only after a daemon has changed the directory.
bool RunFiles::has_older_daemon() {
  struct stat directory {};
  if (fstat(directory_.get(), &directory) != 0) return false;
  const bool changed =
      directory.st_mtim.tv_sec != changed_.tv_sec || directory.st_mtim.tv_nsec != changed_.tv_nsec;
  changed_ = directory.st_mtim;
  if (!changed || has_current_daemon(directory_.get())) return false;
  if (flock(directory_.get(), LOCK_EX | LOCK_NB) != 0) {
    return errno == EWOULDBLOCK && !has_current_daemon(directory_.get());
  }
  flock(directory_.get(), LOCK_UN);
  return false;
}

}  // namespace shoal::worker::dataplane
