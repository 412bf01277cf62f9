#include "containers/host/shared_ipc.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string_view>

#include "base/runtime/namespaces.h"
#include "containers/host/host_files.h"
#include "model/spec/mount_rules.h"

namespace shoal::worker {
namespace {

constexpr char kShmPath[] = "/dev/shm";

Error shm_failure(const char* step) {
  const std::string reason = std::strerror(errno);
  return internal_error(std::string("cannot share /dev/shm: ") + step + ": " + reason);
}

struct ProcessNamespaces {
  UniqueFd mount;
  ino_t ipc = 0;
};

Result<ProcessNamespaces> open_process_namespaces(uint32_t pid) {
  const std::string path = "/proc/" + std::to_string(pid) + "/ns";
  const UniqueFd directory(open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  UniqueFd mount(openat(directory.get(), "mnt", O_RDONLY | O_CLOEXEC));
  struct stat ipc{};
  if (!mount.valid() || fstatat(directory.get(), "ipc", &ipc, 0) != 0) {
    return conflict("cannot share /dev/shm: one of the two containers has exited");
  }
  return ProcessNamespaces{std::move(mount), ipc.st_ino};
}

// The calling thread stays in the mount namespace. The container controls its links, so none is
// followed.
Result<UniqueFd> enter_and_open_shm(const ProcessNamespaces& process) {
  if (!enter_namespace(process.mount.get(), NamespaceType::kMount)) {
    return shm_failure("entering a container's mount namespace");
  }
  const UniqueFd root(open("/", O_PATH | O_DIRECTORY | O_CLOEXEC));
  UniqueFd shm = open_inside(root, kShmPath, O_PATH | O_DIRECTORY, RESOLVE_NO_SYMLINKS);
  if (!shm.valid()) return shm_failure("opening the directory");
  return shm;
}

// The kernel copies and attaches only mounts of the caller's own namespace.
Status copy_shm_mount(const ProcessNamespaces& from, const ProcessNamespaces& to) {
  const UniqueFd source = SHOAL_TRY(enter_and_open_shm(from));
  const UniqueFd tree(static_cast<int>(syscall(
      SYS_open_tree, source.get(), "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH)));
  if (!tree.valid()) return shm_failure("creating a bind mount");
  const UniqueFd place = SHOAL_TRY(enter_and_open_shm(to));
  if (syscall(SYS_move_mount, tree.get(), "", place.get(), "",
              MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH) != 0) {
    return shm_failure("attaching the mount");
  }
  return ok_status();
}

}  // namespace

std::string ipc_peer_of(const containers::ContainerSpec& spec) {
  constexpr std::string_view kPrefix = "container:";
  return spec.ipc_mode().starts_with(kPrefix) ? spec.ipc_mode().substr(kPrefix.size()) : "";
}

Status check_ipc_shareable(const containers::ContainerSpec& spec) {
  if (spec.ipc_mode() == "shareable" || spec.ipc_mode() == "host" || !ipc_peer_of(spec).empty()) {
    return ok_status();
  }
  return invalid_argument("non-shareable IPC: create container " + spec.name() +
                          " with --ipc shareable");
}

Status share_shm(uint32_t owner, const containers::ContainerSpec& spec, uint32_t pid) {
  const auto replaces = [](const auto& mount) { return clean_path(mount.target()) == kShmPath; };
  if (std::ranges::any_of(spec.mounts(), replaces)) return ok_status();
  const ProcessNamespaces from = SHOAL_TRY(open_process_namespaces(owner));
  const ProcessNamespaces to = SHOAL_TRY(open_process_namespaces(pid));
  if (from.ipc != to.ipc) {
    return conflict("cannot share /dev/shm: the other container has restarted: try again");
  }
  return on_disposable_thread([&] { return copy_shm_mount(from, to); });
}

}  // namespace shoal::worker
