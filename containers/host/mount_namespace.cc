#include "containers/host/mount_namespace.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include "base/codec/shell_word.h"
#include "base/runtime/files.h"
#include "base/runtime/namespaces.h"
#include "base/runtime/unique_fd.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "containers/host/host_files.h"
#include "containers/host/mount_table.h"

namespace shoal::worker {
namespace {

// Returns 0 if the listener is in a PID namespace that this process cannot see.
Result<pid_t> listener_of(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  const UniqueFd peer(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  ucred credentials{};
  socklen_t size = sizeof credentials;
  if (connect(peer.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      getsockopt(peer.get(), SOL_SOCKET, SO_PEERCRED, &credentials, &size) != 0) {
    return unavailable("cannot reach containerd at " + path + ": " + std::strerror(errno));
  }
  return credentials.pid;
}

bool is_own_mount_namespace(const UniqueFd& other) {
  struct stat ours{};
  struct stat theirs{};
  return stat("/proc/thread-self/ns/mnt", &ours) == 0 && fstat(other.get(), &theirs) == 0 &&
         ours.st_ino == theirs.st_ino;
}

// Returns the line of mountinfo that describes the mount of `file`, up to its optional fields.
Result<std::string> mountinfo_of(const UniqueFd& file) {
  const std::string info =
      SHOAL_TRY(read_file("/proc/thread-self/fdinfo/" + std::to_string(file.get())));
  const std::vector<std::string_view> words = split_words(info);
  const auto key = std::ranges::find(words, "mnt_id:");
  const std::string id = format("{} ", words.end() - key > 1 ? key[1] : "");
  const std::string table = SHOAL_TRY(read_file("/proc/thread-self/mountinfo"));
  for (const std::string_view line : split(table, '\n')) {
    if (line.starts_with(id)) return std::string(line.substr(0, line.find(" - ")));
  }
  return internal_error("its mount is not listed in /proc/self/mountinfo");
}

}  // namespace

Status in_mount_namespace_of(const std::string& socket, const std::function<Status()>& job) {
  if (socket.empty()) return job();
  const pid_t pid = SHOAL_TRY(listener_of(socket));
  if (pid == 0) return job();
  const auto failure = [] {
    return internal_error(std::string("cannot enter containerd's mount namespace: ") +
                          std::strerror(errno));
  };
  const std::string path = "/proc/" + std::to_string(pid) + "/ns/mnt";
  const UniqueFd target(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!target.valid()) return failure();
  if (is_own_mount_namespace(target)) return job();
  return call_in_namespace(target.get(), NamespaceType::kMount, job, failure);
}

bool is_mount_point(const std::string& path) {
  const std::filesystem::path whole(path);
  const UniqueFd parent(open(whole.parent_path().c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  return !open_inside(parent, whole.filename(), O_PATH, RESOLVE_NO_XDEV).valid() && errno == EXDEV;
}

Status check_nothing_mounted(const std::string& path) {
  const std::filesystem::path given(path);
  std::error_code error;
  // A recursive delete does not follow a link at `path` itself.
  const std::string whole =
      std::filesystem::canonical(given.parent_path(), error) / given.filename();
  if (error) return internal_error("cannot resolve " + path + ": " + error.message());
  const MountTable mounts(SHOAL_TRY(read_file("/proc/thread-self/mountinfo")));
  for (const MountTable::Entry& mount : mounts.entries()) {
    if (!lies_within(mount.point, whole)) continue;
    return conflict("another file system is mounted in " + path + ": run `umount " +
                    as_shell_word(mount.point) + "` first");
  }
  return ok_status();
}

Status check_propagation_source(const std::string& path, const std::string& propagation) {
  const bool shared = propagation.ends_with("shared");
  if (!shared && !propagation.ends_with("slave")) return ok_status();
  std::filesystem::path existing(path);
  UniqueFd file(open(existing.c_str(), O_PATH | O_CLOEXEC));
  while (!file.valid() && existing.has_relative_path()) {
    existing = existing.parent_path();
    file = UniqueFd(open(existing.c_str(), O_PATH | O_CLOEXEC));
  }
  const Result<std::string> line = mountinfo_of(file);
  if (!line) return line.error().wrap("cannot find the mount propagation of " + path);
  if (line->find(" shared:") != line->npos || (!shared && line->find(" master:") != line->npos)) {
    return ok_status();
  }
  const MountTable mounts(*line);
  const std::string mount_point = mounts.entries().empty() ? path : mounts.entries()[0].point;
  return invalid_argument("path " + path + " is mounted on " + mount_point + " but it is not a " +
                          (shared ? "shared" : "shared or slave") + " mount: remove " +
                          propagation + ", or run `mount --make-shared " + mount_point + "`");
}

bool has_recursive_read_only() {
  static const bool supported =
      syscall(SYS_mount_setattr, -1, "", 0, nullptr, 0) == 0 || errno != ENOSYS;
  return supported;
}

}  // namespace shoal::worker
