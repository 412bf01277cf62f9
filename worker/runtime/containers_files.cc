// Opens a container's files for a copy; see containers.h and container_files.h.
#include <sys/stat.h>

#include <filesystem>

#include "base/types/error_reason.h"
#include "worker/runtime/container.h"
#include "worker/runtime/containerd/container_spec.h"
#include "worker/runtime/containers.h"
#include "worker/runtime/emit_event.h"
#include "worker/runtime/files/container_files.h"
#include "worker/runtime/files/container_mounts.h"

namespace shoal::worker {

Result<std::unique_ptr<ContainerFiles>> Containers::open_files(const std::string& reference,
                                                               bool with_mounts) {
  const Ptr of = SHOAL_TRY(find(reference));
  ContainerFiles::Context context{.reference = reference, .stopping = stopping_.get_token()};
  context.emit = [this, of](const char* action) {
    const std::lock_guard lock(mutex_);
    emit_event(of->record, action);
  };
  // After the process has exited, the shim keeps the root mounted until ended() has had its turn.
  constexpr std::chrono::seconds kExitTime{10};
  while (true) {
    std::unique_lock turn(of->turn);
    SHOAL_TRY(settle(of));
    std::unique_lock lock(mutex_);
    if (of->gone)
      return not_found("No such container: " + reference)
          .because(ErrorReason::kNoSuchContainer, reference);
    if (!of->spec().user().empty()) context.user = {of->process.user.uid, of->process.user.gid};
    const uint32_t pid = of->is_running() ? of->record.status().pid() : 0;
    const uint64_t run = of->run;
    lock.unlock();
    if (pid == 0 || !with_mounts) {
      containerd::MountsRequest request;
      request.set_snapshotter(kSnapshotter);
      request.set_key(of->id());
      const auto snapshot = SHOAL_TRY(containerd_.call(kSnapshotMounts, request));
      context.rootfs.assign(snapshot.mounts().begin(), snapshot.mounts().end());
    }
    auto files = std::make_unique<ContainerFiles>(of, context);
    ContainerMounts& shared = of->copies.mounts();
    if (!with_mounts || shared.whole.valid()) return files;
    Result<ContainerMounts> mounts =
        pid != 0 ? mounts_of_process(pid, of->id()) : mount_stopped(of, context.rootfs);
    if (mounts) {
      shared = std::move(*mounts);
      return files;
    }
    if (pid == 0 || mounts.error().code != ErrorClass::kNotFound) return mounts.error();
    files.reset();
    turn.unlock();
    if (!wait_for_end(of, run, kExitTime) || is_stopping()) {
      return unavailable("container " + reference + " is exiting: try again");
    }
  }
}

// With the turn held.
Result<ContainerMounts> Containers::mount_stopped(const Ptr& of,
                                                  const std::vector<containerd::Mount>& rootfs) {
  std::unique_lock lock(mutex_);
  const containers::ContainerSpec spec = of->spec();
  const OciProcess process = of->process;
  lock.unlock();
  OciContainer container = container_of(spec, process, directory_of(of) + "/names", false);
  use_host(spec, container);
  for (const containers::Mount& mount : spec.mounts()) {
    std::error_code error;
    if (mount.type() == "bind" && mount.make_source() &&
        std::filesystem::create_directories(mount.source(), error)) {
      chmod(mount.source().c_str(), 0755);
    }
  }
  // The copied mounts keep a volume's device in use, so the volume is released immediately.
  const Status acquired = acquire_volumes(of);
  Result<ContainerMounts> mounts = acquired ? mounts_of_spec(rootfs, container, places_.socket)
                                            : Result<ContainerMounts>(acquired.error());
  release_volumes(of);
  return mounts;
}

}  // namespace shoal::worker
