#include "containers/engine/file_access.h"

#include <algorithm>
#include <map>

#include "containers/containerd/task_calls.h"
#include "containers/files/container_files.h"
#include "containers/files/container_mounts.h"
#include "containers/images/image_writer.h"
#include "containers/table/container.h"
#include "containers/table/emit_event.h"

namespace shoal::worker {
namespace {

// Measures snapshots. Containers share their images' layers, so each layer is measured once.
class SnapshotSizes {
 public:
  explicit SnapshotSizes(Containerd& containerd) : containerd_(containerd) {}

  Result<containers::ContainerSize> measure(const std::string& key) {
    containerd::StatSnapshotRequest request;
    request.set_snapshotter(kSnapshotter);
    request.set_key(key);
    const int64_t usage = SHOAL_TRY(containerd_.call(kSnapshotUsage, request)).size();
    const std::string parent = SHOAL_TRY(containerd_.call(kStatSnapshot, request)).info().parent();
    if (!parent.empty() && !totals_.contains(parent)) {
      const uint64_t total = SHOAL_TRY(measure(parent)).total_bytes();  // at most 128 levels
      totals_[parent] = total;
    }
    containers::ContainerSize size;
    size.set_written_bytes(static_cast<uint64_t>(std::max<int64_t>(0, usage)));
    size.set_total_bytes(size.written_bytes() + totals_[parent]);
    return size;
  }

 private:
  Containerd& containerd_;
  std::map<std::string, uint64_t> totals_;  // of a layer together with those below it
};

}  // namespace

Result<std::unique_ptr<ContainerFiles>> FileAccess::open(const std::string& reference,
                                                         bool with_mounts) {
  const ContainerPtr of = SHOAL_TRY(table_.find(reference));
  ContainerFiles::Context context{.reference = reference, .stopping = stopping_};
  context.emit = [this, of](const char* action) {
    const std::lock_guard lock(table_.mutex());
    emit_event(of->record, action);
  };
  // After the process has exited, the shim keeps the root mounted until the task is deleted.
  constexpr std::chrono::seconds kExitTime{10};
  while (true) {
    SHOAL_TRY(table_.settle(of));
    std::unique_lock turn(of->turn);
    std::unique_lock lock(table_.mutex());
    if (of->gone) return no_such_container(reference);
    if (!of->spec().user().empty()) context.user = {of->process.user.uid, of->process.user.gid};
    const uint32_t pid = of->is_running() ? of->record.status().pid() : 0;
    const uint64_t run = of->run;
    lock.unlock();
    if (pid == 0 || !with_mounts) {
      context.rootfs = SHOAL_TRY(snapshot_mounts(containerd_, of->id()));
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
    if (!table_.wait_for_end(of, run, kExitTime) || stopping_.stop_requested()) {
      return unavailable("container " + reference + " is exiting: try again");
    }
  }
}

// With the turn held.
Result<ContainerMounts> FileAccess::mount_stopped(const ContainerPtr& of,
                                                  const std::vector<containerd::Mount>& rootfs) {
  std::unique_lock lock(table_.mutex());
  const containers::ContainerSpec spec = of->spec();
  const OciProcess process = of->process;
  lock.unlock();
  const OciContainer container = host_.oci_container_of(spec, process, of);
  for (const containers::Mount& mount : spec.mounts()) (void)host_.prepare_bind(mount);
  // The copied mounts keep a volume's device in use, so the volume is released immediately.
  const Status acquired = volumes_.acquire(of);
  Result<ContainerMounts> mounts = acquired ? mounts_of_spec(rootfs, container, places_.socket)
                                            : Result<ContainerMounts>(acquired.error());
  const std::shared_ptr<void> volumes = volumes_.release_after_copy(of);
  if (mounts) mounts->volumes = volumes;
  return mounts;
}

Result<containers::MeasureResponse> FileAccess::measure(const containers::MeasureRequest& request) {
  SHOAL_TRY(table_.ready());
  containers::MeasureResponse response;
  SnapshotSizes sizes(containerd_);
  for (const std::string& id : request.ids()) {
    {
      const std::lock_guard lock(table_.mutex());
      if (!table_.all().contains(id)) continue;
    }
    Result<containers::ContainerSize> size = sizes.measure(id);
    if (!size && size.error().code == ErrorClass::kNotFound) continue;  // It was just removed.
    if (!size) return size.error().wrap("cannot measure container " + id);
    (*response.mutable_sizes())[id] = std::move(*size);
  }
  return response;
}

}  // namespace shoal::worker
