#include "containers/files/container_mounts.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include <algorithm>
#include <cerrno>

#include "base/runtime/files.h"
#include "base/runtime/namespaces.h"
#include "base/tar/confined.h"
#include "containers/host/mount_namespace.h"
#include "containers/images/image_root.h"

namespace shoal::worker {
namespace {

// The kernel's struct mount_attr and its flags, which glibc has only since 2.36.
struct MountAttributes {
  uint64_t set = 0;
  uint64_t clear = 0;
  uint64_t propagation = 0;
  uint64_t user_namespace = 0;
};
constexpr uint64_t kMountReadOnly = 0x1;
constexpr uint64_t kMountInert = 0x2 | 0x4 | 0x8;  // nosuid, nodev and noexec
constexpr uint64_t kMountNoSymlinks = 0x200000;

Status set_mount_attributes(const UniqueFd& tree, uint64_t flags, bool recursive) {
  // A copy of a shared mount would pass the mounts that are added to it on to the host.
  MountAttributes attributes{.set = flags, .propagation = MS_PRIVATE};
  if (syscall(SYS_mount_setattr, tree.get(), "", AT_EMPTY_PATH | (recursive ? AT_RECURSIVE : 0),
              &attributes, sizeof attributes) == 0) {
    return ok_status();
  }
  return tar::file_error("set the options of a mount in", "/");
}

Result<UniqueFd> copy_of_mount(int directory, const std::string& path, bool recursive,
                               uint64_t attributes = kMountInert) {
  const int flags =
      OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH | (recursive ? AT_RECURSIVE : 0);
  UniqueFd tree(static_cast<int>(syscall(SYS_open_tree, directory, path.c_str(), flags)));
  if (!tree.valid()) return tar::file_error("mount", path);
  SHOAL_TRY(set_mount_attributes(tree, attributes, true));
  return tree;
}

Result<ContainerMounts> copies_of_root(int root) {
  ContainerMounts mounts;
  mounts.whole = SHOAL_TRY(copy_of_mount(root, "", true));
  mounts.bare = SHOAL_TRY(copy_of_mount(root, "", false));
  return mounts;
}

struct BindSource {
  std::string target;
  UniqueFd tree;
};

// Returns the mounts in the order in which they are attached, outer ones first.
Status open_bind_sources(const OciContainer& container, std::vector<BindSource>& sources) {
  for (const OciMount& mount : container.mounts) {
    // /dev/null holds the place of the Docker socket, which is mounted only while it runs.
    if (mount.type != "bind" || mount.source == "/dev/null") continue;
    const auto has = [&](const char* option) { return std::ranges::count(mount.options, option); };
    Result<UniqueFd> tree = copy_of_mount(AT_FDCWD, mount.source, has("rbind") != 0);
    if (!tree && tree.error().code == ErrorClass::kNotFound) continue;
    if (!tree) return tree.error();
    if (has("ro") != 0) SHOAL_TRY(set_mount_attributes(*tree, kMountReadOnly, has("rro") != 0));
    sources.push_back({mount.target, std::move(*tree)});
  }
  std::ranges::stable_sort(
      sources, {}, [](const BindSource& source) { return std::ranges::count(source.target, '/'); });
  return ok_status();
}

// Creates the mount point if it is missing, as runc does at the first start.
Result<UniqueFd> open_mount_point(const UniqueFd& root, const std::string& target, bool directory) {
  const std::string resolved = SHOAL_TRY(tar::resolve_links(root.get(), target));
  const std::vector<std::string> components = tar::split_path(resolved);
  UniqueFd place = tar::open_confined(root.get(), "/", O_PATH, tar::Links::kNone);
  for (const std::string& name : components) {
    const bool is_file = !directory && &name == &components.back();
    const bool made = (is_file ? mknodat(place.get(), name.c_str(), S_IFREG | 0644, 0)
                               : mkdirat(place.get(), name.c_str(), 0755)) == 0;
    if (!made && errno != EEXIST) return tar::file_error("create the mount point", target);
    place = tar::open_confined(place.get(), name, O_PATH, tar::Links::kNone);
    if (!place.valid()) return tar::file_error("open the mount point", target);
  }
  return place;
}

// The calling thread has a mount namespace and a umask of its own.
Status attach_sources(const UniqueFd& root, const std::vector<BindSource>& sources) {
  umask(0022);
  for (const BindSource& source : sources) {
    struct stat found{};
    if (fstat(source.tree.get(), &found) != 0) return tar::file_error("mount", source.target);
    const UniqueFd place = SHOAL_TRY(open_mount_point(root, source.target, S_ISDIR(found.st_mode)));
    if (syscall(SYS_move_mount, source.tree.get(), "", place.get(), "",
                MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH) != 0) {
      return tar::file_error("mount", source.target);
    }
  }
  return ok_status();
}

}  // namespace

Result<UniqueFd> private_copy_of_mount(const UniqueFd& file, bool follows_links) {
  return copy_of_mount(file.get(), "", true, follows_links ? 0 : kMountNoSymlinks);
}

Result<ContainerMounts> mounts_of_process(uint32_t pid, const std::string& id) {
  // The directory stays with its process, even if the PID is reused.
  const std::string path = "/proc/" + std::to_string(pid);
  const UniqueFd process(open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  const Result<std::string> cgroup = read_file(tar::descriptor_path(process.get()) + "/cgroup");
  const UniqueFd space(openat(process.get(), "ns/mnt", O_RDONLY | O_CLOEXEC));
  if (!space.valid() || !cgroup || cgroup->find(id) == std::string::npos) {
    return not_found("the container's process has exited");
  }
  // The root of the namespace is used, because the process may have called chroot().
  const auto copy_root = [] {
    const UniqueFd root(open("/", O_PATH | O_DIRECTORY | O_CLOEXEC));
    return copies_of_root(root.get());
  };
  const auto failure = [&] { return tar::file_error("enter the mount namespace of", path); };
  return call_in_namespace(space.get(), NamespaceType::kMount, copy_root, failure);
}

Result<ContainerMounts> mounts_of_spec(const std::vector<containerd::Mount>& rootfs,
                                       const OciContainer& container, const std::string& socket) {
  std::vector<BindSource> sources;
  SHOAL_TRY(in_mount_namespace_of(socket, [&] { return open_bind_sources(container, sources); }));
  ContainerMounts mounts;
  SHOAL_TRY(open_image_root(rootfs, [&](const UniqueFd& root) -> Status {
    SHOAL_TRY(attach_sources(root, sources));
    mounts = SHOAL_TRY(copies_of_root(root.get()));
    return ok_status();
  }));
  if (container.read_only) SHOAL_TRY(set_mount_attributes(mounts.whole, kMountReadOnly, false));
  return mounts;
}

}  // namespace shoal::worker
