#include "worker/dataplane/process/run_files.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <cerrno>

#include "base/runtime/files.h"
#include "base/types/format.h"
#include "vxlan/netlink/errno_error.h"
#include "worker/dataplane/wire/connection.h"

namespace shoal::worker::dataplane {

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
  if (ftruncate(pid_file, 0) == 0) (void)write_all(pid_file, format("{}\n", getpid()), kPidName);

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
  struct stat file{};
  return fstat(pid_file_.get(), &file) == 0 && file.st_nlink == 0;
}

}  // namespace shoal::worker::dataplane
