#include "containers/volumes/volume_files.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include "base/runtime/files.h"
#include "base/runtime/program.h"
#include "containers/files/container_mounts.h"
#include "containers/host/host_files.h"
#include "containers/host/mount_namespace.h"
#include "containers/images/image_root.h"
#include "model/quote.h"
#include "model/spec/mount_rules.h"

namespace shoal::worker {
namespace {

// While any rename is in progress on the host, the kernel refuses to resolve "..".
constexpr int kMaxOpenAttempts = 100;

// Returns kNotFound if the subpath does not exist.
Result<UniqueFd> open_volume_path(const VolumePath& path) {
  UniqueFd root(open(path.root.c_str(), O_PATH | O_CLOEXEC));
  if (!root.valid()) {
    return internal_error("cannot open volume " + path.volume + " at " + quote_input(path.root) +
                          ": " + std::strerror(errno));
  }
  if (path.subpath.empty()) return root;
  // As in Docker, a ".." in the subpath itself is resolved without looking at links.
  const std::string relative = "." + clean_path(path.subpath);
  open_how how{};
  how.flags = O_PATH | O_CLOEXEC;
  how.resolve = RESOLVE_BENEATH | RESOLVE_NO_MAGICLINKS;
  int error = EAGAIN;
  for (int i = 0; i < kMaxOpenAttempts && error == EAGAIN; ++i) {
    const long file = syscall(SYS_openat2, root.get(), relative.c_str(), &how, sizeof how);
    if (file >= 0) return UniqueFd(static_cast<int>(file));
    error = errno;
  }
  const std::string text =
      "cannot access path " + quote_input(path.subpath) + " in volume " + path.volume + ": ";
  if (error == ENOENT) return not_found(text + "it does not exist: create it in the volume first");
  if (error != EXDEV) return invalid_argument(text + std::strerror(error));
  return invalid_argument(text + "a symbolic link on the path is absolute or leaves the volume");
}

Error fill_error(const Error& error, const std::string& volume) {
  return error.wrap("cannot copy the image's files into volume " + volume +
                    " (the mount option volume-nocopy skips the copy)");
}

}  // namespace

std::string path_through(const UniqueFd& directory) {
  return "/proc/" + std::to_string(getpid()) + "/fd/" + std::to_string(directory.get()) + "/.";
}

Status pin_volume_path(const VolumePath& path, const std::string& point) {
  SHOAL_TRY(unpin_volume_path(path.socket, point));
  SHOAL_TRY(make_directories(std::filesystem::path(point).parent_path()));
  return in_mount_namespace_of(path.socket, [&]() -> Status {
    const Result<UniqueFd> file = open_volume_path(path);
    // Clients take kNotFound for a missing container.
    if (!file && file.error().code == ErrorClass::kNotFound) {
      return invalid_argument(file.error().message);
    }
    if (!file) return file.error();
    const UniqueFd tree = SHOAL_TRY(private_copy_of_mount(*file, true));
    struct stat found{};
    if (fstat(tree.get(), &found) == 0 &&
        (S_ISDIR(found.st_mode) ? mkdir(point.c_str(), 0700)
                                : mknod(point.c_str(), S_IFREG | 0600, 0)) == 0 &&
        syscall(SYS_move_mount, tree.get(), "", AT_FDCWD, point.c_str(), MOVE_MOUNT_F_EMPTY_PATH) ==
            0) {
      return ok_status();
    }
    return internal_error("cannot mount volume " + path.volume + " at " + point + ": " +
                          std::strerror(errno));
  });
}

Status unpin_volume_path(const std::string& socket, const std::string& point) {
  if (access(point.c_str(), F_OK) != 0 && errno == ENOENT) return ok_status();
  return in_mount_namespace_of(socket, [&]() -> Status {
    while (umount2(point.c_str(), MNT_DETACH | UMOUNT_NOFOLLOW) == 0) {
    }
    // The kernel refuses to remove a mount point, and detaches its copies in other namespaces.
    if (std::remove(point.c_str()) == 0 || errno == ENOENT) return ok_status();
    return internal_error("cannot remove the mount point " + point + ": " + std::strerror(errno));
  });
}

Result<ImageDirectory> open_image_directory(const std::vector<containerd::Mount>& rootfs,
                                            const std::string& target, const std::string& volume) {
  Result<UniqueFd> root = open_image_root(rootfs);
  if (!root) return fill_error(root.error(), volume);
  UniqueFd directory = open_inside(*root, target, O_PATH | O_DIRECTORY);
  return ImageDirectory{std::move(*root), std::move(directory)};
}

Status copy_if_empty(const ImageDirectory& from, const VolumePath& to,
                     const std::stop_token& stop) {
  UniqueFd tree;
  SHOAL_TRY(in_mount_namespace_of(to.socket, [&]() -> Status {
    const Result<UniqueFd> file = open_volume_path(to);
    // A subpath may be repaired before the start, which reports these errors.
    if (!file) return file.error().code == ErrorClass::kInternal ? file.error() : ok_status();
    // Otherwise cp would follow a link that a container plants during the copy.
    tree = SHOAL_TRY(private_copy_of_mount(*file, false));
    return ok_status();
  }));
  struct statvfs mount{};
  std::error_code error;
  if (fstatvfs(tree.get(), &mount) != 0 || (mount.f_flag & ST_RDONLY) != 0 ||
      !std::filesystem::is_empty(path_through(tree), error)) {
    return ok_status();
  }
  const auto copied = run_program(
      {"cp", "-a", "--", path_through(from.directory), path_through(tree)}, kCopyTime, stop);
  return copied ? ok_status() : fill_error(copied.error(), to.volume);
}

}  // namespace shoal::worker
