#include "worker/runtime/containers.h"

#include <algorithm>
#include <filesystem>

#include "base/crypto/crypto.h"
#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "model/container/image_name.h"
#include "model/container/project.h"
#include "worker/runtime/container.h"
#include "worker/runtime/container_project.h"
#include "worker/runtime/containerd/accounts.h"
#include "worker/runtime/containerd/container_record.h"
#include "worker/runtime/containerd/container_spec.h"
#include "worker/runtime/containerd/host_files.h"
#include "worker/runtime/containerd/task_calls.h"
#include "worker/runtime/emit_event.h"
#include "worker/runtime/images/image_root.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "containers";
constexpr char kRuntime[] = "io.containerd.runc.v2";
constexpr char kDefaultDirectory[] = "/var/lib/shoal/containers";

// Of a containerd that serves several daemons each has its own part.
std::string space_of(const std::string& directory) {
  if (directory == kDefaultDirectory) return "shoal";
  return "shoal-" + digest_of(directory).substr(7, kShortContainerId);
}

}  // namespace

Containers::Containers(RuntimePlaces places, ContainerNetworks networks)
    : places_(std::move(places)),
      networks_(std::move(networks), stopping_.get_token()),
      containerd_(places_.socket, space_of(places_.directory)),
      images_(containerd_, places_.directory + "/incoming", stopping_.get_token(),
              places_.registries),
      table_(places_.directory,
             {[this] { return ready(); }, [this](const Ptr& of) { return settle(of); }},
             stopping_.get_token()) {}

void Containers::stop() {
  stopping_.request_stop();
  containerd_.stop();
  {
    const std::lock_guard lock(table_.mutex());
    table_.notify();
  }
  callers_.stop();
  crew_.stop();
  std::vector<Done<int32_t>> waiters;
  {
    const std::lock_guard lock(table_.mutex());
    for (const auto& [id, of] : table_.all()) {
      std::ranges::move(std::exchange(of->waiters, {}), std::back_inserter(waiters));
      for (Watcher& watcher : of->watchers) waiters.push_back(std::move(watcher.done));
      of->watchers.clear();
    }
  }
  const Error stopped = unavailable("shoald is stopping; the container keeps running");
  for (const auto& waiter : waiters) waiter(stopped);
  execs_.processes().fail_waiters(stopped);
}

Result<containers::CreateResponse> Containers::create(const containers::CreateRequest& request) {
  SHOAL_TRY(ready());
  SHOAL_TRY(check_container_spec(request.spec()));
  const Took took;
  const Images::Found image = SHOAL_TRY(images_.find(request.spec().image()));
  containers::ContainerSpec spec = SHOAL_TRY(host_.complete_spec(request.spec(), *image.config));
  SHOAL_TRY(links_.resolve(spec));
  const Ptr of = SHOAL_TRY(table_.reserve(std::move(spec)));
  const std::lock_guard turn(of->turn);
  const Status made = make(of, image);
  if (!made) {
    (void)remove_now(of);
    return made.error();
  }
  volumes_.set_disposable(of, false);
  log::info(kLog, "created a container id={} name={} {}", of->id(), of->spec().name(), took.text());
  containers::CreateResponse response;
  if (request.spec().platform().empty()) {
    response.set_platform_warning(image.image.platform_warning());
  }
  if (request.spec().resources().memory_swap() > 0 && !counts_swap()) {
    response.add_warnings("the swap limit is ignored, because this kernel does not count swap");
  }
  if (of->spec().interactive()) {
    const containers::AttachResponse pipes = SHOAL_TRY(streams_.add_client(of));
    response.set_stdin(pipes.stdin());
    response.set_stdout(pipes.stdout());
    response.set_stderr(pipes.stderr());
  }
  const std::lock_guard lock(table_.mutex());
  *response.mutable_container() = of->record;
  return response;
}

Status Containers::make(const Ptr& of, const Images::Found& image) {
  containers::Container record = of->record;
  containers::ContainerSpec& spec = *record.mutable_spec();
  const std::string project = project_of(spec.labels());
  inherit(*image.config, spec);
  record.set_image_digest(image.image.id());
  record.mutable_image_ports()->Assign(image.config->exposed.begin(), image.config->exposed.end());
  OciProcess process = SHOAL_TRY(process_of(spec, *image.config));
  process.capabilities =
      available_capabilities(std::move(process.capabilities), bounding_capabilities());
  record.mutable_status()->mutable_command()->Assign(process.args.begin(), process.args.end());

  // Its snapshot is named by the record, so that containerd's collector never finds it alone.
  const std::string directory = table_.directory_of(of);
  const SpaceNames names = SHOAL_TRY(first_names_of(spec));
  SHOAL_TRY(make_container_directory(directory, names, places_.resolv_conf));
  containerd::PrepareSnapshotRequest prepare;
  prepare.set_snapshotter(kSnapshotter);
  prepare.set_key(of->id());
  prepare.set_parent(image.snapshot);
  prepare.mutable_labels()->insert({"containerd.io/gc.root", to_rfc3339({record.created_at()})});
  const auto snapshot = SHOAL_TRY(containerd_.call(kPrepareSnapshot, prepare));
  const std::string& user = spec.user().empty() ? image.config->user : spec.user();
  std::vector<containerd::Mount> rootfs(snapshot.mounts().begin(), snapshot.mounts().end());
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
  made.mutable_runtime()->set_name(kRuntime);
  *made.mutable_spec() = host_.oci_spec_of(record, process, "", of);
  made.set_snapshotter(kSnapshotter);
  made.set_snapshot_key(of->id());
  pack_record(record, made);
  store_project(project, made);
  SHOAL_TRY(containerd_.call(kCreateContainer, create));

  const std::lock_guard lock(table_.mutex());
  of->record = std::move(record);
  of->process = std::move(process);
  of->rootfs = std::move(rootfs);
  of->made = true;
  of->project = project;
  report_project(*of);
  emit_event(of->record, "create");
  return ok_status();
}

Status Containers::save(const Ptr& of) {
  containerd::UpdateContainerRequest request;
  {
    const std::lock_guard lock(table_.mutex());
    if (of->gone) return ok_status();
    request.mutable_container()->set_id(of->id());
    pack_record(of->record, *request.mutable_container());
    report_project(*of);
  }
  request.mutable_update_mask()->add_paths(std::string("extensions.") + kRecordExtension);
  const auto saved = containerd_.call(kUpdateContainer, request);
  if (saved) return ok_status();
  if (!stopping_.stop_requested()) {
    log::warn(kLog, "cannot save a container's state id={} name={} error={}", of->id(),
              of->spec().name(), saved.error().message);
  }
  return Error{saved.error().code,
               "the change was applied but not saved, so it may be lost when shoald restarts: " +
                   saved.error().message};
}

Result<containers::RemoveResponse> Containers::remove(const containers::RemoveRequest& request) {
  const Ptr of = SHOAL_TRY(table_.find(request.container()));
  bool active = false;
  {
    const std::lock_guard turn(of->turn);
    SHOAL_TRY(settle(of));
    const std::lock_guard lock(table_.mutex());
    if (of->record.status().paused() && !request.force()) {
      return conflict("You cannot remove a paused container " +
                      of->id().substr(0, kShortContainerId) +
                      ". Unpause and then stop the container before attempting removal or force "
                      "remove");
    }
    active = of->is_active();
  }
  if (active && !request.force()) {
    return conflict("You cannot remove a running container " +
                    of->id().substr(0, kShortContainerId) +
                    ". Stop the container before attempting removal or force remove");
  }
  if (active) {
    containers::StopRequest stop;
    stop.set_container(of->id());
    stop.set_signal("KILL");
    stop.set_removing(true);
    const auto stopped = this->stop(stop);
    // With --rm it is gone by now.
    if (!stopped && stopped.error().code != ErrorClass::kNotFound) return stopped.error();
  }
  const std::lock_guard turn(of->turn);
  volumes_.set_disposable(of, request.volumes());
  SHOAL_TRY(remove_now(of));
  return containers::RemoveResponse();
}

Status Containers::abandon_task(const std::string& id, bool keep_container) {
  const Ptr of = SHOAL_TRY(table_.find(id));
  std::unique_lock turn(of->turn);
  if (!of->is_task()) return ok_status();
  volumes_.keep_anonymous(of);
  if (!keep_container) {
    turn.unlock();
    containers::RemoveRequest request;
    request.set_container(id);
    request.set_force(true);
    SHOAL_TRY(remove(request));
    return ok_status();
  }
  {
    const std::lock_guard lock(table_.mutex());
    auto& labels = *of->record.mutable_spec()->mutable_labels();
    for (auto label = labels.begin(); label != labels.end();) {
      label = label->first.starts_with(kTaskLabels) ? labels.erase(label) : std::next(label);
    }
  }
  log::warn("containers",
            "stopped a task that the managers do not know, and kept its container; remove it if "
            "you do not need its files id={} name={}",
            id, of->spec().name());
  return save(of);
}

// With the turn held.
Status Containers::remove_now(const Ptr& of) {
  {
    const std::lock_guard lock(table_.mutex());
    if (of->gone) return ok_status();
  }
  of->copies.wait_until_idle();
  if (of->made) SHOAL_TRY(end_task(of));  // a process that may still run keeps its files
  mark_removed(of);
  if (of->spec().auto_remove()) volumes_.set_disposable(of, true);
  const auto is_gone = [](const auto& result) {
    return result.ok() || result.error().code == ErrorClass::kNotFound;
  };
  containerd::RemoveSnapshotRequest snapshot;
  snapshot.set_snapshotter(kSnapshotter);
  snapshot.set_key(of->id());
  if (const auto removed = containerd_.call(kRemoveSnapshot, snapshot); !is_gone(removed)) {
    return removed.error();
  }
  containerd::DeleteContainerRequest record;
  record.set_id(of->id());
  if (const auto removed = containerd_.call(kDeleteContainer, record); !is_gone(removed)) {
    return removed.error();
  }
  volumes_.dispose(of);
  streams_.hang_up_clients(of);
  {
    const std::lock_guard lock(table_.mutex());
    table_.erase(of);
    report_project(*of);
    if (of->made) emit_event(of->record, "destroy");
    execs_.remove_container(of->id());
  }
  logs_.remove_unread_log(of);
  table_.tell(of);
  tell_watchers(of);
  return ok_status();
}

// With the turn held. Removes an exited container that has auto_remove, and retries for as long as
// containerd does not answer.
void Containers::remove_if_unwanted(const Ptr& of, Duration waited) {
  {
    const std::lock_guard lock(table_.mutex());
    const bool ended = of->record.status().state() == containers::ContainerStatus::EXITED;
    if (!of->spec().auto_remove() || !ended) return;
  }
  const Status removed = remove_now(of);
  if (removed) return;
  const ErrorClass code = removed.error().code;
  if (code != ErrorClass::kUnavailable && code != ErrorClass::kDeadlineExceeded) {
    tell_watchers(of, removed);
    return log::warn(kLog, "cannot remove a container id={} name={} error={}", of->id(),
                     of->spec().name(), removed.error().message);
  }
  const Duration delay = kCallBackoff.after(waited);
  crew_.after(delay, [this, of, delay] {
    const std::lock_guard turn(of->turn);
    remove_if_unwanted(of, delay);
  });
}

}  // namespace shoal::worker
