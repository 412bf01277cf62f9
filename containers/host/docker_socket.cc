#include "containers/host/docker_socket.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/un.h>

#include <cerrno>
#include <cstring>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/namespaces.h"
#include "containers/host/host_files.h"
#include "model/spec/mount_rules.h"

namespace shoal::worker {
namespace {

// This file in a container's directory lists the targets that got Shoal's socket. Each has a null
// byte before and after it. The targets of the read-only socket have a prefix, so that no release
// renews them with the ordinary one.
constexpr char kSocketTargetsFile[] = "/docker-sockets";

std::string socket_target_entry(const containers::Mount& mount, bool read_only) {
  return '\0' + std::string(read_only ? "read-only:" : "") + clean_path(mount.target()) + '\0';
}

std::string read_only_socket_beside(const std::string& own_socket) {
  return own_socket.substr(0, own_socket.rfind('/')) + "/docker-readonly.sock";
}

bool is_usual_docker_socket(const std::string& path) {
  return path == "/var/run/docker.sock" || path == "/run/docker.sock";
}

bool leads_to_socket(const std::string& path, const std::string& socket) {
  struct stat one{};
  struct stat other{};
  return stat(path.c_str(), &one) == 0 && stat(socket.c_str(), &other) == 0 &&
         one.st_dev == other.st_dev && one.st_ino == other.st_ino;
}

bool is_read_only_socket(const std::string& path, const std::string& own_socket) {
  const std::string socket = read_only_socket_beside(own_socket);
  return path == socket || leads_to_socket(path, socket);
}

// In doubt the answer is yes, so that a container that is meant for Docker never controls Shoal.
bool has_socket_listener(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  const UniqueFd probe(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  return connect(probe.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0 ||
         (errno != ECONNREFUSED && errno != ENOENT);
}

Error socket_mount_failure(const char* step) {
  const std::string reason = std::strerror(errno);
  return internal_error(std::string(step) + ": " + reason);
}

// glibc wraps these system calls only since 2.36, and the package also runs on 2.35.
Result<UniqueFd> clone_socket_mount(const std::string& socket, bool read_only) {
  UniqueFd tree(static_cast<int>(
      syscall(SYS_open_tree, AT_FDCWD, socket.c_str(), OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC)));
  if (!tree.valid()) return socket_mount_failure("creating a bind mount");
  mount_attr attributes{};
  attributes.attr_set = read_only ? MOUNT_ATTR_RDONLY : 0;
  attributes.propagation = MS_PRIVATE;
  if (syscall(SYS_mount_setattr, tree.get(), "", AT_EMPTY_PATH, &attributes, sizeof attributes) !=
      0) {
    return socket_mount_failure("setting the mount's options");
  }
  return tree;
}

// The container controls its links and directories, so this resolves `target` inside the container
// and touches only a mount of a socket or of the placeholder. The calling thread stays in the
// container's mount namespace.
Status replace_socket_mount(const UniqueFd& container, const UniqueFd& tree,
                            const std::string& target) {
  const UniqueFd descriptors(open("/proc/thread-self/fd", O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!enter_namespace(container.get(), NamespaceType::kMount)) {
    return socket_mount_failure("entering the container's mount namespace");
  }
  const UniqueFd root(open("/", O_PATH | O_DIRECTORY | O_CLOEXEC));
  UniqueFd place = open_inside(root, target, O_PATH);
  struct stat found{};
  if (place.valid() && fstat(place.get(), &found) == 0 && S_ISSOCK(found.st_mode)) {
    // The kernel cannot mount on top of a deleted file, and the mounts would pile up. umount2()
    // takes only a path, which must not lead through the container's /proc.
    if (fchdir(descriptors.get()) != 0 ||
        umount2(std::to_string(place.get()).c_str(), MNT_DETACH) != 0) {
      return socket_mount_failure("unmounting the old socket");
    }
    place = open_inside(root, target, O_PATH);
  }
  if (!place.valid() || fstat(place.get(), &found) != 0) {
    return socket_mount_failure("opening the mount point");
  }
  if (!S_ISCHR(found.st_mode) || found.st_rdev != makedev(1, 3)) {
    return conflict("another file or mount has replaced the mount point");
  }
  if (syscall(SYS_move_mount, tree.get(), "", place.get(), "",
              MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH) != 0) {
    return socket_mount_failure("attaching the mount");
  }
  return ok_status();
}

Status mount_socket(const std::string& socket, uint32_t pid, const containers::Mount& mount) {
  const std::string path = "/proc/" + std::to_string(pid) + "/ns/mnt";
  const UniqueFd container(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!container.valid()) return not_found("the container has exited");
  const UniqueFd tree = SHOAL_TRY(clone_socket_mount(socket, mount.read_only()));
  return on_disposable_thread(
      [&] { return replace_socket_mount(container, tree, clean_path(mount.target())); });
}

}  // namespace

bool is_docker_socket(const std::string& source, const std::string& own_socket) {
  const std::string path = clean_path(source);
  if (own_socket.empty() || !path.ends_with(".sock")) return false;
  return is_usual_docker_socket(path) || path == own_socket || leads_to_socket(path, own_socket) ||
         is_read_only_socket(path, own_socket);
}

Status mount_docker_sockets(const containers::ContainerSpec& spec, uint32_t pid,
                            const std::string& own_socket, const std::string& directory) {
  bool binds_socket = false;
  std::string own_targets;
  for (const containers::Mount& mount : spec.mounts()) {
    if (mount.type() != "bind" || !is_docker_socket(mount.source(), own_socket)) continue;
    binds_socket = true;
    const std::string source = clean_path(mount.source());
    const bool read_only = is_read_only_socket(source, own_socket);
    const bool of_docker = !read_only && is_usual_docker_socket(source) &&
                           !leads_to_socket(source, own_socket) && has_socket_listener(source);
    const std::string socket = read_only   ? read_only_socket_beside(own_socket)
                               : of_docker ? source
                                           : own_socket;
    if (const Status mounted = mount_socket(socket, pid, mount); !mounted) {
      return internal_error("cannot mount " + socket + " at " + mount.target() + ": " +
                            mounted.error().message);
    }
    if (!of_docker) own_targets += socket_target_entry(mount, read_only);
  }
  if (!binds_socket) return ok_status();
  return write_file_atomic(directory + kSocketTargetsFile, own_targets, 0600, Outlives::kProcess);
}

void renew_docker_sockets(const containers::ContainerSpec& spec, uint32_t pid,
                          const std::string& own_socket, const std::string& directory) {
  if (own_socket.empty() || spec.mounts().empty()) return;
  const Result<std::string> own_targets = read_file(directory + kSocketTargetsFile);
  if (!own_targets) return;
  for (const containers::Mount& mount : spec.mounts()) {
    const auto is_listed = [&](bool read_only) {
      return own_targets->find(socket_target_entry(mount, read_only)) != std::string::npos;
    };
    if (!is_listed(true) && !is_listed(false)) continue;
    const Status mounted = mount_socket(
        is_listed(true) ? read_only_socket_beside(own_socket) : own_socket, pid, mount);
    if (mounted || mounted.error().code == ErrorClass::kNotFound) continue;
    log::warn("containers",
              "cannot renew a container's Docker socket; restart the container name={} target={} "
              "error={}",
              spec.name(), mount.target(), mounted.error().message);
  }
}

}  // namespace shoal::worker
