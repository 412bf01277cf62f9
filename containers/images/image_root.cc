#include "containers/images/image_root.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/mount.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "base/runtime/files.h"
#include "base/runtime/namespaces.h"
#include "base/types/strings.h"
#include "containers/host/host_files.h"

namespace shoal::worker {
namespace {

constexpr std::string_view kLower = "lowerdir=";
// In a mount namespace of one thread: every host has it, and keeps no layer there.
constexpr char kMountPoint[] = "/proc";

Error not_mounted() {
  return internal_error("cannot mount the image: " + std::string(std::strerror(errno)));
}

// The uppermost first; none when it is no overlay.
std::vector<std::string> layers_of(const containerd::Mount& mount) {
  std::vector<std::string> out;
  for (const std::string& option : mount.options()) {
    if (!option.starts_with(kLower)) continue;
    const std::string_view layers = std::string_view(option).substr(kLower.size());
    for (const std::string_view layer : split_words(layers, ":")) out.emplace_back(layer);
  }
  return out;
}

// That all of `paths` are in, with its last slash.
std::string common_directory(const std::vector<std::string>& paths) {
  std::string out = paths.front();
  for (const std::string& path : paths) {
    while (!path.starts_with(out)) out.pop_back();
  }
  return out.substr(0, out.rfind('/') + 1);
}

// Changes the thread's working directory: the kernel takes a page of options, which is some fifty
// layers by their whole names.
Status mount_here(const containerd::Mount& each) {
  unsigned long flags = 0;
  std::string data;
  for (const std::string& option : each.options()) {
    if (option == "bind" || option == "rbind") {
      flags |= MS_BIND | MS_REC;
    } else if (option != "rw" && option != "ro" && !option.starts_with(kLower)) {
      data += option + ",";
    }
  }
  if (const std::vector<std::string> layers = layers_of(each); !layers.empty()) {
    const std::string common = common_directory(layers);
    if (chdir(common.c_str()) != 0) return not_mounted();
    data += kLower;
    for (const std::string& layer : layers) data += layer.substr(common.size()) + ":";
  }
  if (!data.empty()) data.pop_back();
  if (mount(each.source().c_str(), kMountPoint, each.type().c_str(), flags, data.c_str()) != 0) {
    return not_mounted();
  }
  return ok_status();
}

}  // namespace

Result<UniqueFd> open_image_root(const std::vector<containerd::Mount>& rootfs,
                                 const std::function<Status(const UniqueFd&)>& while_attached) {
  if (rootfs.empty()) return internal_error("containerd returned no mounts for the image");
  return on_disposable_thread([&]() -> Result<UniqueFd> {
    if (!enter_new_namespace(NamespaceType::kMount) ||
        mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr)) {
      return not_mounted();
    }
    for (const containerd::Mount& each : rootfs) SHOAL_TRY(mount_here(each));
    UniqueFd root(open(kMountPoint, O_PATH | O_DIRECTORY | O_CLOEXEC));
    if (!root.valid()) return not_mounted();
    const Status prepared = while_attached ? while_attached(root) : ok_status();
    // Not only at the thread's end, which nobody can wait for: the shim mounts the same next.
    umount2(kMountPoint, MNT_DETACH);
    SHOAL_TRY(prepared);
    return root;
  });
}

Result<std::string> writable_layer_of(const std::vector<containerd::Mount>& rootfs) {
  if (rootfs.size() != 1) return internal_error("containerd returned no overlay for the container");
  // A container of an image without layers has a bind mount instead of an overlay.
  std::string upper = rootfs[0].source();
  for (const std::string& option : rootfs[0].options()) {
    if (option.starts_with("upperdir=")) upper = option.substr(option.find('=') + 1);
  }
  return upper;
}

Status add_dockerenv(const std::vector<containerd::Mount>& rootfs) {
  const std::string upper = SHOAL_TRY(writable_layer_of(rootfs));
  return write_file_atomic(upper + kDockerEnvFile, "", 0755, Outlives::kProcess);
}

Result<std::string> read_in_image(const std::vector<containerd::Mount>& rootfs,
                                  const std::string& path) {
  for (const containerd::Mount& mount : rootfs) {
    if (mount.type() == "bind") return read_in_root(mount.source(), path);
    for (const std::string& layer : layers_of(mount)) {
      const UniqueFd top(open(layer.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
      if (open_inside(top, path, O_PATH, RESOLVE_NO_SYMLINKS).valid()) {
        return read_in_root(top, path);
      }
      if (errno == ELOOP) return read_in_root(SHOAL_TRY(open_image_root(rootfs)), path);
    }
  }
  return std::string();
}

}  // namespace shoal::worker
