#include "containers/files/given_files.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "base/runtime/files.h"
#include "base/runtime/namespaces.h"
#include "base/runtime/unique_fd.h"

namespace shoal::worker {
namespace {

// Every host has this directory, and the thread needs nothing below it.
constexpr char kStage[] = "/proc";
constexpr unsigned long kFlags = MS_NOSUID | MS_NODEV;

Status failed(const std::string& what) {
  return internal_error("cannot mount secrets and configs in the container: " + what + ": " +
                        std::strerror(errno));
}

Status write_one(const std::string& path, const GivenFile& file) {
  const UniqueFd out(open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!out.valid()) return failed("creating a file");
  if (!write_all(out.get(), *file.data, path)) return failed("writing a file");
  // The mode last: a change of the owner may take bits of it away.
  if (fchown(out.get(), file.uid, file.gid) != 0) return failed("setting the owner");
  return fchmod(out.get(), file.mode) == 0 ? ok_status() : failed("setting the mode");
}

// glibc has open_tree() and move_mount() only since 2.36, and the package also runs on 2.35.
UniqueFd clone_mount(const std::string& path) {
  return UniqueFd(static_cast<int>(
      syscall(SYS_open_tree, AT_FDCWD, path.c_str(), OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC)));
}

bool attach_mount(const UniqueFd& tree, const std::string& target) {
  return syscall(SYS_move_mount, tree.get(), "", AT_FDCWD, target.c_str(),
                 MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_SYMLINKS) == 0;
}

// On a thread that ends after it: its mounts are its own, and then the container's.
Status give(int container, const std::vector<GivenFile>& files) {
  if (!enter_new_namespace(NamespaceType::kMount)) return failed("creating a mount namespace");
  if (mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0) {
    return failed("making mounts private");
  }
  // noswap is of Linux 6.4, and not for user namespaces.
  if (mount("shoal", kStage, "tmpfs", kFlags, "mode=0700,noswap") != 0 &&
      mount("shoal", kStage, "tmpfs", kFlags, "mode=0700") != 0) {
    return failed("mounting a tmpfs");
  }
  const auto path_of = [](size_t i) { return std::string(kStage) + "/" + std::to_string(i); };
  for (size_t i = 0; i < files.size(); ++i) SHOAL_TRY(write_one(path_of(i), files[i]));
  if (mount(nullptr, kStage, nullptr, MS_REMOUNT | MS_RDONLY | kFlags, nullptr) != 0) {
    return failed("remounting the tmpfs read-only");
  }
  std::vector<UniqueFd> mounts;
  for (size_t i = 0; i < files.size(); ++i) {
    mounts.push_back(clone_mount(path_of(i)));
    if (!mounts.back().valid()) return failed("creating a bind mount");
  }
  if (!enter_namespace(container, NamespaceType::kMount)) {
    return failed("entering its mount namespace");
  }
  for (size_t i = 0; i < files.size(); ++i) {
    const std::string& target = files[i].target;
    if (!attach_mount(mounts[i], target)) return failed(target);
  }
  return ok_status();
}

}  // namespace

Status give_files(uint32_t pid, const std::vector<GivenFile>& files) {
  if (files.empty()) return ok_status();
  const UniqueFd container(
      open(("/proc/" + std::to_string(pid) + "/ns/mnt").c_str(), O_RDONLY | O_CLOEXEC));
  if (!container.valid()) return conflict("the container exited during startup");
  return on_disposable_thread([&] { return give(container.get(), files); });
}

}  // namespace shoal::worker
