#include "containers/engine/layer_handover.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include "base/runtime/log.h"
#include "base/types/format.h"
#include "containers/containerd/task_calls.h"
#include "containers/host/host_files.h"
#include "containers/images/image_root.h"
#include "containers/table/container.h"
#include "model/spec/mount_rules.h"

namespace shoal::worker {
namespace {

struct HandedLayer {
  std::string path;
  bool written = false;  // It has more than a new container's layer.
};

Result<HandedLayer> find_handed_layer(Containerd& client, const std::string& id) {
  const std::vector<containerd::Mount> rootfs = SHOAL_TRY(snapshot_mounts(client, id));
  HandedLayer layer;
  layer.path = SHOAL_TRY(writable_layer_of(rootfs));
  std::error_code error;
  for (std::filesystem::directory_iterator it(layer.path, error), end;
       !error && it != end && !layer.written; it.increment(error)) {
    layer.written = it->path().native() != layer.path + kDockerEnvFile;
  }
  if (error) return internal_error(format("cannot read {}: {}", layer.path, error.message()));
  return layer;
}

// Returns true if it has exchanged `layer`, which belongs to `of`, with that of container `id`.
Result<bool> exchange_layers(Containerd& client, ContainerTable& table, const ContainerPtr& of,
                             const HandedLayer& layer, const std::string& id) {
  const ContainerPtr other = SHOAL_TRY(table.find(id));
  SHOAL_TRY(table.settle(other));
  const std::lock_guard turn(other->turn);
  {
    const std::lock_guard lock(table.mutex());
    const bool same_image = other->record.image_digest() == of->record.image_digest();
    if (other->gone || other->is_active() || !other->is_task() || !same_image) return false;
  }
  other->copies.wait_until_idle();
  const HandedLayer theirs = SHOAL_TRY(find_handed_layer(client, id));
  if (theirs.written == layer.written) return false;
  if (renameat2(AT_FDCWD, layer.path.c_str(), AT_FDCWD, theirs.path.c_str(), RENAME_EXCHANGE) !=
      0) {
    return internal_error(
        format("cannot exchange {} and {}: {}", layer.path, theirs.path, std::strerror(errno)));
  }
  return true;
}

// runc gives a tmpfs the mode of a mount point that exists, so the one that it has created for an
// earlier start would make the tmpfs writable only by root.
void remove_tmpfs_mount_points(const containers::ContainerSpec& spec, const std::string& layer) {
  const UniqueFd root(open(layer.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  for (const containers::Mount& mount : spec.mounts()) {
    if (mount.type() != "tmpfs") continue;
    const std::filesystem::path target = clean_path(mount.target());
    const UniqueFd parent =
        open_inside(root, target.parent_path().native(), O_PATH | O_DIRECTORY, RESOLVE_NO_SYMLINKS);
    if (parent.valid()) unlinkat(parent.get(), target.filename().c_str(), AT_REMOVEDIR);
  }
}

}  // namespace

Result<std::string> take_layer(Containerd& client, ContainerTable& table, const ContainerPtr& of,
                               std::span<const std::string> earlier) {
  if (earlier.empty()) return std::string();
  const HandedLayer own = SHOAL_TRY(find_handed_layer(client, of->id()));
  if (own.written) return std::string();
  for (const std::string& id : earlier) {
    const Result<bool> taken = exchange_layers(client, table, of, own, id);
    if (taken && *taken) {
      const std::lock_guard turn(of->turn);
      remove_tmpfs_mount_points(of->spec(), own.path);
      return id;
    }
    // A container that was removed, or whose record is damaged, has no files to give.
    if (taken || taken.error().code == ErrorClass::kNotFound ||
        taken.error().code == ErrorClass::kDataLoss) {
      continue;
    }
    return taken.error().wrap("cannot take over the files of the previous task");
  }
  return std::string();
}

void return_layer(Containerd& client, ContainerTable& table, const ContainerPtr& of,
                  const std::string& source) {
  if (source.empty()) return;
  const auto give_back = [&]() -> Status {
    // The removal of `source` would delete the files of that process.
    const uint32_t pid = SHOAL_TRY(find_live_pid(client, of->id()));
    if (pid != 0) return ok_status();
    const HandedLayer own = SHOAL_TRY(find_handed_layer(client, of->id()));
    if (own.written) SHOAL_TRY(exchange_layers(client, table, of, own, source));
    return ok_status();
  };
  if (const Status returned = give_back(); !returned) {
    log::info("containers", "a container that did not start keeps its task's files id={} error={}",
              of->id(), returned.error().message);
  }
}

}  // namespace shoal::worker
