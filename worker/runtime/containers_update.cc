// Changes the limits and the restart policy of a container; see containers.h.
#include "worker/runtime/container.h"
#include "worker/runtime/containerd/resource_update.h"
#include "worker/runtime/containers.h"
#include "worker/runtime/emit_event.h"

namespace shoal::worker {

Result<containers::UpdateResponse> Containers::update(const containers::UpdateRequest& request) {
  const Ptr of = SHOAL_TRY(table_.find(request.container()));
  const std::lock_guard turn(of->turn);
  SHOAL_TRY(settle(of));
  std::unique_lock lock(table_.mutex());
  if (of->gone) return no_such_container(request.container());
  containers::Container record = of->record;
  const bool runs = of->is_running();
  lock.unlock();
  const std::string context = "Cannot update container " + record.spec().name();
  if (of->is_task() && request.restart().condition() != containers::RestartPolicy::NO) {
    return conflict(context + ": its service restarts it; use `shoal service update`");
  }
  auto spec = updated_spec(record.spec(), request);
  if (!spec) return spec.error().wrap(context);
  *record.mutable_spec() = std::move(*spec);
  if (runs && request.resources().ByteSizeLong() != 0) {
    containerd::UpdateTaskRequest task;
    task.set_container_id(of->id());
    task.mutable_resources()->set_type_url(
        "types.containerd.io/opencontainers/runtime-spec/1/LinuxResources");
    task.mutable_resources()->set_value(SHOAL_TRY(oci_resource_update(
        host_.oci_spec_of(record, of->process, "", of).value(), request.resources())));
    const auto updated = containerd_.call(kUpdateTask, task);
    if (!updated) return updated.error().wrap(context);
  }
  lock.lock();
  *of->record.mutable_spec()->mutable_resources() = record.spec().resources();
  *of->record.mutable_spec()->mutable_restart() = record.spec().restart();
  of->rootfs.clear();  // so that use_space() updates containerd's spec, even for the first start
  emit_event(of->record, "update");
  lock.unlock();
  SHOAL_TRY(save(of));
  return containers::UpdateResponse();
}

}  // namespace shoal::worker
