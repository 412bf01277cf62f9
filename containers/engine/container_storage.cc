#include "containers/engine/container_storage.h"

#include <utility>

#include "base/runtime/log.h"
#include "containers/endpoints/container_project.h"
#include "containers/engine/leftovers.h"
#include "containers/host/docker_directory.h"
#include "containers/host/host_files.h"
#include "containers/host/runtimes.h"
#include "containers/images/image_root.h"
#include "containers/oci/accounts.h"
#include "containers/spec/container_spec.h"
#include "containers/table/container.h"
#include "containers/table/container_policy.h"
#include "containers/table/container_record.h"
#include "containers/table/emit_event.h"
#include "model/container/image_name.h"
#include "model/container/project.h"
#include "model/placement/runtime.h"
#include "model/spec/runtime.h"

namespace shoal::worker {
namespace {

template <typename Response>
Status removal_status(const Container& container, const Result<Response>& result) {
  if (result || result.error().code == ErrorClass::kNotFound) return ok_status();
  log::warn("containers", "cannot remove a container id={} name={} error={}", container.id(),
            container.spec().name(), result.error().message);
  return result.error();
}

}  // namespace

Status ContainerStorage::make(const ContainerPtr& of, const Images::Found& image) {
  containers::Container record = of->record;
  containers::ContainerSpec& spec = *record.mutable_spec();
  const std::string project = project_of(spec.labels());
  store_policy(spec, record);
  record.set_ranks_networks(!is_task_spec(spec));
  inherit(*image.config, spec);
  record.set_image_digest(image.image.id());
  record.mutable_image_ports()->Assign(image.config->exposed.begin(), image.config->exposed.end());
  OciProcess process = SHOAL_TRY(process_of(spec, *image.config));
  process.capabilities =
      available_capabilities(std::move(process.capabilities), bounding_capabilities());
  record.mutable_status()->mutable_command()->Assign(process.args.begin(), process.args.end());

  // Its snapshot is named by the record, so that containerd's collector never finds it alone.
  SHOAL_TRY(host_.create_directory(of, spec));
  SHOAL_TRY(make_docker_entries(places_.directory, of->id()));
  containerd::PrepareSnapshotRequest prepare;
  prepare.set_snapshotter(kSnapshotter);
  prepare.set_key(of->id());
  prepare.set_parent(image.snapshot);
  prepare.mutable_labels()->insert({"containerd.io/gc.root", to_rfc3339({record.created_at()})});
  const auto snapshot = SHOAL_TRY(containerd_.call(kPrepareSnapshot, prepare));
  const std::string& user = spec.user().empty() ? image.config->user : spec.user();
  std::vector<containerd::Mount> rootfs(snapshot.mounts().begin(), snapshot.mounts().end());
  SHOAL_TRY(add_dockerenv(rootfs));
  const std::string passwd = SHOAL_TRY(read_in_image(rootfs, "etc/passwd"));
  const std::string group = SHOAL_TRY(read_in_image(rootfs, "etc/group"));
  process.user = SHOAL_TRY(resolve_user(user, passwd, group));
  SHOAL_TRY(add_groups(spec, group, process.user));

  SHOAL_TRY(host_.prepare_host(spec, rootfs, process));

  containerd::CreateContainerRequest create;
  containerd::Container& made = *create.mutable_container();
  made.set_id(of->id());
  (*made.mutable_labels())["shoal.name"] = spec.name();
  made.set_image(SHOAL_TRY(whole_image_name(image.image.name())));
  // containerd requires the shim's name. Each start sends the options.
  const OciRuntime runtime = SHOAL_TRY(find_runtime(places_.runtimes, runtime_of(spec)));
  const auto shim = SHOAL_TRY(prepare_shim(runtime, places_.directory, false));
  made.mutable_runtime()->set_name(shim.name());
  *made.mutable_spec() = host_.oci_spec_of(record, process, "", of);
  made.set_snapshotter(kSnapshotter);
  made.set_snapshot_key(of->id());
  pack_record(record, made);
  store_project(project, made);
  SHOAL_TRY(containerd_.call(kCreateContainer, create));
  volumes_.set_disposable(of, false);

  const std::lock_guard lock(table_.mutex());
  of->record = std::move(record);
  of->process = std::move(process);
  of->rootfs = std::move(rootfs);
  of->made = true;
  of->project = project;
  records_.report_claims(*of);
  emit_event(of->record, "create");
  return ok_status();
}

Status ContainerStorage::remove_snapshot(const ContainerPtr& of, std::optional<bool> with_volumes) {
  if (with_volumes) volumes_.set_disposable(of, *with_volumes);
  of->copies.wait_until_idle();
  mark_removed(table_.directory_of(of));
  containerd::RemoveSnapshotRequest request;
  request.set_snapshotter(kSnapshotter);
  request.set_key(of->id());
  return removal_status(*of, containerd_.call(kRemoveSnapshot, request));
}

Status ContainerStorage::delete_record(const ContainerPtr& of) {
  containerd::DeleteContainerRequest request;
  request.set_id(of->id());
  return removal_status(*of, containerd_.call(kDeleteContainer, request));
}

void ContainerStorage::forget(const ContainerPtr& of) {
  volumes_.dispose(of);
  streams_.hang_up_clients(of);
  {
    const std::lock_guard lock(table_.mutex());
    table_.erase(of);
    records_.report_claims(*of);
    if (of->made) emit_event(of->record, "destroy");
    execs_.remove_container(of->id());
  }
  logs_.remove_unread_log(of);
  table_.tell(of);
}

}  // namespace shoal::worker
