#include "worker/runtime/containers.h"

#include <algorithm>
#include <array>
#include <filesystem>

#include "base/codec/text.h"
#include "base/crypto/crypto.h"
#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"
#include "base/types/error_reason.h"
#include "model/container/image_name.h"
#include "model/container/project.h"
#include "worker/runtime/container.h"
#include "worker/runtime/container_names.h"
#include "worker/runtime/container_project.h"
#include "worker/runtime/containerd/accounts.h"
#include "worker/runtime/containerd/container_record.h"
#include "worker/runtime/containerd/container_spec.h"
#include "worker/runtime/containerd/host_files.h"
#include "worker/runtime/emit_event.h"
#include "worker/runtime/images/image_root.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "containers";
constexpr char kRuntime[] = "io.containerd.runc.v2";
constexpr char kDefaultDirectory[] = "/var/lib/shoal/containers";
constexpr size_t kShortId = 12;
constexpr size_t kMostDeparted = 1024;

// Of a containerd that serves several daemons each has its own part.
std::string space_of(const std::string& directory) {
  if (directory == kDefaultDirectory) return "shoal";
  return "shoal-" + digest_of(directory).substr(7, kShortId);
}

bool may_be_id(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789abcdef") == text.npos;
}

}  // namespace

Containers::Containers(Places places, Networks networks)
    : places_(std::move(places)),
      networks_(std::move(networks)),
      containerd_(places_.socket, space_of(places_.directory)),
      images_(containerd_, places_.directory + "/incoming", stopping_.get_token(),
              places_.registries),
      volumes_(places_.directory + "/volumes", places_.socket) {}

void Containers::stop() {
  stopping_.request_stop();
  containerd_.stop();
  {
    const std::lock_guard lock(mutex_);
    changed_.notify_all();
  }
  callers_.stop();
  crew_.stop();
  std::vector<Done<int32_t>> waiters;
  {
    const std::lock_guard lock(mutex_);
    const auto take = [&](std::vector<Done<int32_t>>& from) {
      std::move(from.begin(), from.end(), std::back_inserter(waiters));
      from.clear();
    };
    for (const auto& [id, of] : containers_) {
      take(of->waiters);
      for (Watcher& watcher : of->watchers) waiters.push_back(std::move(watcher.done));
      of->watchers.clear();
      for (auto& [exec, process] : of->execs) take(process.waiters);
    }
  }
  for (const auto& waiter : waiters) {
    waiter(unavailable("shoald is stopping; the container keeps running"));
  }
}

std::string Containers::new_id() {
  SystemRng rng;
  std::array<uint8_t, 32> bytes{};
  for (size_t i = 0; i < bytes.size(); i += 8) {
    const uint64_t number = rng.next();
    std::copy_n(reinterpret_cast<const uint8_t*>(&number), 8, bytes.begin() + i);
  }
  return to_hex(bytes);
}

std::string Containers::directory_of(const Ptr& of) const {
  return places_.directory + "/" + of->id();
}

Result<std::vector<Containers::News>> Containers::follow(Listener listener) {
  SHOAL_TRY(ready());
  std::vector<News> out;
  const std::lock_guard lock(mutex_);
  listener_ = std::make_shared<const Listener>(std::move(listener));
  for (const auto& [id, of] : containers_) {
    if (of->made) out.push_back({of->record, false, news_});
  }
  return out;
}

void Containers::tell(const Ptr& of) {
  std::shared_ptr<const Listener> listener;
  News news;
  {
    const std::lock_guard lock(mutex_);
    if (!listener_) return;
    listener = listener_;
    news = {of->record, of->gone, ++news_};
    if (!of->health_log.empty()) {
      *news.container.mutable_status()->add_health_log() = of->health_log.back();
    }
  }
  (*listener)(news);
}

Result<Containers::Ptr> Containers::find(const std::string& reference) {
  SHOAL_TRY(ready());
  const std::lock_guard lock(mutex_);
  const auto exact = containers_.find(reference);
  if (exact != containers_.end()) return exact->second;
  for (const auto& [id, of] : containers_) {
    if (of->spec().name() == reference) return of;
  }
  if (may_be_id(reference)) {
    const auto first = containers_.lower_bound(reference);
    if (first != containers_.end() && first->first.starts_with(reference)) {
      const auto second = std::next(first);
      if (second == containers_.end() || !second->first.starts_with(reference)) {
        return first->second;
      }
      return invalid_argument("multiple IDs found with provided prefix: " + reference +
                              ": use a longer prefix");
    }
  }
  return not_found("No such container: " + reference.substr(0, 128) + ": see `shoal ps -a`")
      .because(ErrorReason::kNoSuchContainer, reference.substr(0, 128));
}

Result<Containers::Ptr> Containers::running(const std::string& reference) {
  const Ptr of = SHOAL_TRY(find(reference));
  const std::lock_guard lock(mutex_);
  if (of->is_running()) return of;
  return conflict("container " + of->spec().name() +
                  " is not running: start it with `shoal start " + of->spec().name() + "`")
      .because(ErrorReason::kContainerNotRunning);
}

// The name is taken from now on, and given back when the container cannot be made.
Result<Containers::Ptr> Containers::reserve(containers::ContainerSpec spec) {
  const auto of = std::make_shared<Container>();
  of->record.set_id(new_id());
  of->record.set_created_at(wall_now());
  const std::lock_guard lock(mutex_);
  if (containers_.size() >= kMostContainers) {
    return resource_exhausted("this host has reached the limit of " +
                              std::to_string(kMostContainers) +
                              " containers: remove some with `shoal rm`");
  }
  const auto holder = [&](const std::string& name) {
    return std::find_if(containers_.begin(), containers_.end(),
                        [&](const auto& item) { return item.second->spec().name() == name; });
  };
  if (spec.name().empty()) {
    for (uint64_t i = 0; spec.name().empty() || holder(spec.name()) != containers_.end(); ++i) {
      spec.set_name(made_up_name(static_cast<uint64_t>(of->record.created_at()) + i));
    }
  } else if (const auto found = holder(spec.name()); found != containers_.end()) {
    return already_exists("Conflict. The container name \"" + spec.name() +
                          "\" is already in use by container " + found->first.substr(0, kShortId) +
                          ": remove it with `shoal rm`, or choose another name");
  }
  const bool own = spec.network_mode().empty() || spec.network_mode() == "none";
  if (spec.hostname().empty() && own) spec.set_hostname(of->id().substr(0, kShortId));
  *of->record.mutable_spec() = std::move(spec);
  containers_[of->id()] = of;
  return of;
}

Result<containers::CreateResponse> Containers::create(const containers::CreateRequest& request) {
  SHOAL_TRY(ready());
  SHOAL_TRY(check_container_spec(request.spec()));
  const Took took;
  const Images::Found image = SHOAL_TRY(images_.find(request.spec().image()));
  containers::ContainerSpec spec = SHOAL_TRY(complete_spec(request.spec(), *image.config));
  SHOAL_TRY(resolve_links(spec));
  const Ptr of = SHOAL_TRY(reserve(std::move(spec)));
  const std::lock_guard turn(of->turn);
  const Status made = make(of, image);
  if (!made) {
    (void)remove_now(of);
    return made.error();
  }
  set_volumes_disposable(of, false);
  log::info(kLog, "created a container id={} name={} {}", of->id(), of->spec().name(), took.text());
  containers::CreateResponse response;
  if (request.spec().platform().empty()) {
    response.set_platform_warning(image.image.platform_warning());
  }
  if (request.spec().resources().memory_swap() > 0 && !counts_swap()) {
    response.add_warnings("the swap limit is ignored, because this kernel does not count swap");
  }
  if (of->spec().interactive()) {
    const containers::AttachResponse pipes = SHOAL_TRY(add_client(of));
    response.set_stdin(pipes.stdin());
    response.set_stdout(pipes.stdout());
    response.set_stderr(pipes.stderr());
  }
  const std::lock_guard lock(mutex_);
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
  const std::string directory = directory_of(of);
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

  SHOAL_TRY(prepare_host(spec, rootfs, process));

  containerd::CreateContainerRequest create;
  containerd::Container& made = *create.mutable_container();
  made.set_id(of->id());
  (*made.mutable_labels())["shoal.name"] = spec.name();
  made.set_image(SHOAL_TRY(whole_image_name(image.image.name())));
  made.mutable_runtime()->set_name(kRuntime);
  *made.mutable_spec() = oci_spec_of(record, process, "", of);
  made.set_snapshotter(kSnapshotter);
  made.set_snapshot_key(of->id());
  pack_record(record, made);
  store_project(project, made);
  SHOAL_TRY(containerd_.call(kCreateContainer, create));

  const std::lock_guard lock(mutex_);
  of->record = std::move(record);
  of->process = std::move(process);
  of->rootfs = std::move(rootfs);
  of->made = true;
  of->project = project;
  report_project(*of);
  emit_event(of->record, "create");
  return ok_status();
}

google::protobuf::Any Containers::oci_spec_of(const containers::Container& record,
                                              const OciProcess& process, const std::string& netns,
                                              const Ptr& names_of) const {
  OciContainer container =
      container_of(record.spec(), process, directory_of(names_of) + "/names", has_all_groups());
  use_host(record.spec(), container);
  container.netns = netns;
  container.create_hook = logger_hook(record);
  container.cgroup_path = cgroup_path_of(record, containerd_.space());
  if (const auto scope = systemd_scope_of(record.spec(), record.id(), runs_systemd())) {
    container.cgroup_path = *scope;
    // systemd stops units in the reverse order, so Shoal's stop signal comes before its SIGTERM.
    container.annotations["org.systemd.property.Before"] = "['shoal-containers.service']";
  }
  container.cgroup_namespace = has_cgroup_namespace(record.spec(), has_unified_cgroups());
  container.counts_swap = counts_swap();
  google::protobuf::Any out;
  out.set_type_url(kOciSpecType);
  out.set_value(render_oci_spec(container));
  return out;
}

Status Containers::save(const Ptr& of) {
  containerd::UpdateContainerRequest request;
  {
    const std::lock_guard lock(mutex_);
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
  const Ptr of = SHOAL_TRY(find(request.container()));
  bool active = false;
  {
    const std::lock_guard turn(of->turn);
    SHOAL_TRY(settle(of));
    const std::lock_guard lock(mutex_);
    if (of->record.status().paused() && !request.force()) {
      return conflict("You cannot remove a paused container " + of->id().substr(0, kShortId) +
                      ". Unpause and then stop the container before attempting removal or force "
                      "remove");
    }
    active = of->is_active();
  }
  if (active && !request.force()) {
    return conflict("You cannot remove a running container " + of->id().substr(0, kShortId) +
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
  set_volumes_disposable(of, request.volumes());
  SHOAL_TRY(remove_now(of));
  return containers::RemoveResponse();
}

// With the turn held.
Status Containers::remove_now(const Ptr& of) {
  {
    const std::lock_guard lock(mutex_);
    if (of->gone) return ok_status();
  }
  of->copies.wait_until_idle();
  if (of->made) SHOAL_TRY(end_task(of));  // a process that may still run keeps its files
  mark_removed(of);
  if (of->spec().auto_remove()) set_volumes_disposable(of, true);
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
  dispose_of_volumes(of);
  hang_up_clients(of);
  {
    const std::lock_guard lock(mutex_);
    of->gone = true;
    containers_.erase(of->id());
    report_project(*of);
    if (of->made) emit_event(of->record, "destroy");
    exec_table_.remove_container(of->id());
    if (of->spec().auto_remove()) {
      departed_[of->id()] = {of->record.status().exit_code(), of};
      departures_.push_back(of->id());
    }
    if (departures_.size() > kMostDeparted) {
      departed_.erase(departures_.front());
      departures_.pop_front();
    }
    changed_.notify_all();
  }
  remove_unread_log(of);
  tell(of);
  tell_watchers(of);
  return ok_status();
}

// With the turn held. Removes an exited container that has auto_remove, and retries for as long as
// containerd does not answer.
void Containers::remove_if_unwanted(const Ptr& of, Duration waited) {
  {
    const std::lock_guard lock(mutex_);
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

Result<containers::ListResponse> Containers::list(const containers::ListRequest& request) {
  SHOAL_TRY(ready());
  containers::ListResponse response;
  const std::lock_guard lock(mutex_);
  for (const auto& [id, of] : containers_) {
    if (of->made && (request.all() || of->is_active())) *response.add_containers() = of->record;
  }
  // The newest first, as Docker lists them.
  std::sort(response.mutable_containers()->begin(), response.mutable_containers()->end(),
            [](const auto& a, const auto& b) { return a.created_at() > b.created_at(); });
  return response;
}

Result<containers::InspectResponse> Containers::inspect(const containers::InspectRequest& request) {
  const Ptr of = SHOAL_TRY(find(request.container()));
  containers::InspectResponse response;
  const std::lock_guard lock(mutex_);
  response.set_names_directory(directory_of(of) + "/names");
  response.set_apparmor_profile(of->process.apparmor_profile);
  *response.mutable_container() = of->record;
  response.mutable_container()->mutable_status()->mutable_health_log()->Assign(
      of->health_log.begin(), of->health_log.end());
  for (std::string& id : exec_table_.unfinished(of->id())) response.add_exec_ids(std::move(id));
  return response;
}

}  // namespace shoal::worker
