#include "containers/volumes/container_volumes.h"

#include <algorithm>
#include <filesystem>
#include <set>

#include "base/runtime/file_tree.h"
#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "containers/host/bind_source.h"
#include "containers/host/host_files.h"
#include "containers/spec/container_spec.h"
#include "containers/table/container.h"
#include "containers/volumes/service_marker.h"
#include "containers/volumes/volume_drivers.h"
#include "containers/volumes/volume_files.h"
#include "containers/volumes/volume_record.h"
#include "containers/volumes/volume_size.h"
#include "model/quote.h"

namespace shoal::worker {
namespace {

constexpr char kVolume[] = "volume";

void warn_of_volume(const Status& status, const std::string& name, const std::string& container) {
  if (status || status.error().code == ErrorClass::kNotFound) return;
  log::warn("volumes", "cannot clean up a volume name={} container={} error={}", name, container,
            status.error().message);
}

// As in Docker, --volume-driver applies to --volume and to the image's volumes, but not to --mount.
std::string requested_driver(const containers::ContainerSpec& spec,
                             const containers::Mount& mount) {
  if (mount.inherited()) return mount.volume_plugin();
  const auto fallback = spec.client_settings().find("VolumeDriver");
  const bool applies = mount.short_form() && fallback != spec.client_settings().end();
  return applies ? fallback->second : mount.volume_driver();
}

// Clients take kNotFound for a missing image or container.
Error mount_error(Error error) {
  if (error.code == ErrorClass::kNotFound) error.code = ErrorClass::kInvalidArgument;
  return error;
}

// Returns the names that follow `directory`, which ends with a slash.
std::set<std::string> volumes_in_text(const std::string& text, const std::string& directory) {
  std::set<std::string> names;
  for (size_t at = 0; (at = text.find(directory, at)) != text.npos;) {
    at += directory.size();
    names.insert(text.substr(at, text.find_first_of("/\"", at) - at));
  }
  return names;
}

}  // namespace

ContainerVolumes::ContainerVolumes(const RuntimePlaces& places, ContainerTable& table,
                                   std::stop_token stopping, const VolumePluginSettings* plugins)
    : socket_(places.socket),
      pins_(places.directory + "/volume-pins/"),
      table_(table),
      stopping_(std::move(stopping)),
      volumes_(places.directory + "/volumes", places.socket),
      copies_(places.directory, volumes_, volumes_turn_, table),
      drivers_(std::make_shared<VolumeDrivers>(
          places.directory, volumes_, plugins != nullptr ? *plugins : VolumePluginSettings(),
          stopping_)) {}

ContainerVolumes::~ContainerVolumes() = default;

// As in Docker, the container's own mounts take precedence, and then those of later containers.
Status ContainerVolumes::inherit_volumes(containers::ContainerSpec& spec) {
  for (int i = spec.volumes_from_size() - 1; i >= 0; --i) {
    const std::string& text = spec.volumes_from(i);
    const size_t colon = text.find(':');
    const std::string mode = colon == text.npos ? "rw" : text.substr(colon + 1);
    if (colon == 0 || text.empty() || (mode != "ro" && mode != "rw")) {
      return invalid_argument("invalid volumes-from " + quote_input(text) +
                              ": expected CONTAINER, CONTAINER:ro or CONTAINER:rw");
    }
    const Result<ContainerPtr> source = table_.find(text.substr(0, colon));
    // Clients take kNotFound from a create for a missing image, and pull it.
    if (!source && source.error().code == ErrorClass::kNotFound) {
      return invalid_argument("invalid volumes-from: " + source.error().message);
    }
    if (!source) return source.error();
    const std::lock_guard lock(table_.mutex());
    inherit_mounts((*source)->spec(), mode == "ro", spec);
  }
  return ok_status();
}

// Adds a mount for each VOLUME of the image, and names the anonymous volumes.
Status ContainerVolumes::name_volumes(const ImageConfig& image,
                                      containers::ContainerSpec& spec) const {
  SHOAL_TRY(add_image_volumes(image, spec));
  for (containers::Mount& mount : *spec.mutable_mounts()) {
    mount.set_anonymous(mount.type() == kVolume && mount.source().empty());
    std::string plugin;
    if (mount.type() == kVolume) {
      plugin = SHOAL_TRY(drivers_->choose_plugin(mount.source(), requested_driver(spec, mount)));
    }
    if (mount.anonymous()) mount.set_source(new_id());
    const bool is_local = mount.type() == kVolume && plugin.empty();
    mount.set_volume_path(is_local ? volumes_.path_of(mount.source()) : "");
    mount.set_volume_plugin(plugin);
    mount.set_mount_id(plugin.empty() && mount.subpath().empty() ? "" : new_id());
    if (!mount.mount_id().empty() && !mount.propagation().empty() &&
        !mount.propagation().ends_with("private")) {
      return invalid_argument("cannot use the propagation " + mount.propagation() +
                              " with volume " + mount.source() + ": remove the option");
    }
  }
  return ok_status();
}

// An anonymous local volume is disposable until its container has been created.
Status ContainerVolumes::make_volumes(const containers::ContainerSpec& spec,
                                      const std::vector<containerd::Mount>& rootfs) {
  for (const containers::Mount& mount : spec.mounts()) {
    if (mount.type() != kVolume) continue;
    std::map<std::string, std::string> labels(mount.volume_labels().begin(),
                                              mount.volume_labels().end());
    if (mount.anonymous()) labels[Volumes::kAnonymousLabel] = "";
    const VolumeOptions options(mount.volume_options().begin(), mount.volume_options().end());
    const auto made =
        make(mount.source(), mount.volume_plugin(), labels, options, mount.anonymous(), false);
    if (!made) return mount_error(made.error());
    if (spec.labels().contains(kTaskLabel) && !mount.anonymous() &&
        made->labels().contains(Volumes::kAnonymousLabel)) {
      SHOAL_TRY(write_file_atomic(service_marker(volumes_, mount.source()), ""));
    }
    if (!mount.no_copy() && !mount.inherited()) SHOAL_TRY(fill(mount, rootfs));
  }
  return ok_status();
}

Result<containers::Volume> ContainerVolumes::make(const std::string& name,
                                                  const std::string& plugin,
                                                  const std::map<std::string, std::string>& labels,
                                                  const VolumeOptions& options, bool disposable,
                                                  bool replaces_lost) {
  const VolumeLocks::Guard guard(names_, name);
  if (!plugin.empty()) return drivers_->make(name, plugin, labels, options, replaces_lost);
  // A mark outlasts its volume, but does not apply to a new one. The start of a task reports
  // errors.
  if (!disposable && !may_exist(volumes_.path_of(name))) (void)copies_.clear(name);
  const std::lock_guard lock(volumes_turn_);
  return volumes_.make(name, labels, options, disposable);
}

Status ContainerVolumes::fill(const containers::Mount& mount,
                              const std::vector<containerd::Mount>& rootfs) {
  const std::string& name = mount.source();
  if (mount.mount_id().empty()) return volumes_.fill(name, rootfs, mount.target(), stopping_);
  const ImageDirectory from = SHOAL_TRY(open_image_directory(rootfs, mount.target(), name));
  if (!from.directory.valid()) return ok_status();
  const VolumeLocks::Guard guard(names_, name);
  // No container has this ID, so recover() releases the volume after a crash.
  const std::string& user = mount.mount_id();
  const Result<std::string> root = mount_volume(user, mount);
  Status filled =
      root ? copy_if_empty(from, {socket_, name, *root, mount.subpath()}, stopping_) : root.error();
  drivers_->mounts().release(user);
  warn_of_volume(volumes_.release(name, user), name, user);
  return filled;
}

// Returns the volume's directory.
Result<std::string> ContainerVolumes::mount_volume(const std::string& user,
                                                   const containers::Mount& mount) {
  if (mount.volume_plugin().empty()) {
    SHOAL_TRY(volumes_.acquire(mount.source(), user));
    return volumes_.path_of(mount.source());
  }
  Result<std::string> root = drivers_->mounts().mount(user, mount);
  if (root) return root;
  return mount_error(root.error().wrap("cannot mount volume " + mount.source()));
}

std::string ContainerVolumes::source_of(const containers::Mount& mount) const {
  return mount.mount_id().empty() ? volumes_.path_of(mount.source()) : pins_ + mount.mount_id();
}

Status ContainerVolumes::acquire(const ContainerPtr& of) {
  for (const containers::Mount& mount : of->spec().mounts()) {
    if (mount.type() != kVolume) continue;
    const std::string root = SHOAL_TRY(mount_volume(of->id(), mount));
    if (mount.mount_id().empty()) continue;
    SHOAL_TRY(pin_volume_path({socket_, mount.source(), root, mount.subpath()}, source_of(mount)));
  }
  return ok_status();
}

void ContainerVolumes::unpin(const ContainerPtr& of) {
  for (const containers::Mount& mount : of->spec().mounts()) {
    if (mount.mount_id().empty()) continue;
    warn_of_volume(unpin_volume_path(socket_, source_of(mount)), mount.source(), of->id());
  }
}

void ContainerVolumes::release_local(const ContainerPtr& of) {
  unpin(of);
  for (const containers::Mount& mount : of->spec().mounts()) {
    if (mount.type() != kVolume) continue;
    warn_of_volume(volumes_.release(mount.source(), of->id()), mount.source(), of->id());
  }
}

void ContainerVolumes::release(const ContainerPtr& of) {
  release_local(of);
  drivers_->mounts().release(of->id());
}

std::shared_ptr<void> ContainerVolumes::release_after_copy(const ContainerPtr& of) {
  release_local(of);
  return {nullptr, [weak = std::weak_ptr(drivers_), id = of->id()](void*) {
            if (const auto drivers = weak.lock()) drivers->mounts().release_later(id);
          }};
}

void ContainerVolumes::set_disposable(const ContainerPtr& of, bool disposable) {
  for (const containers::Mount& mount : of->spec().mounts()) {
    if (!mount.anonymous()) continue;
    const std::lock_guard lock(volumes_turn_);
    if (!volumes_.find(mount.source())) continue;
    if (disposable && is_named_by_service(volumes_, mount.source())) continue;
    warn_of_volume(volumes_.set_disposable(mount.source(), disposable), mount.source(), of->id());
  }
}

void ContainerVolumes::dispose(const ContainerPtr& of) {
  release(of);
  std::unique_lock table_lock(table_.mutex());
  const bool was_unreadable = unreadable_.erase(of->id()) != 0;
  table_lock.unlock();
  if (was_unreadable) {
    for (const containers::Volume& volume : volumes_.list()) {
      warn_of_volume(volumes_.release(volume.name(), of->id()), volume.name(), of->id());
    }
  }
  for (const containers::Mount& mount : of->spec().mounts()) {
    if (!mount.anonymous()) continue;
    const std::string& name = mount.source();
    const std::string& plugin = mount.volume_plugin();
    const VolumeLocks::Guard guard(names_, name);
    std::unique_lock lock(volumes_turn_);
    // recover() may clear the marker while the adoption removes an exited container.
    if (!of->spec().auto_remove() && !volumes_.is_disposable(name)) continue;
    const bool shared = std::ranges::any_of(users_of(name, find_bound_volumes(table_, volumes_)),
                                            [&](const std::string& id) { return id != of->id(); });
    if (!shared && plugin.empty()) {
      warn_of_volume(volumes_.remove(name), name, of->id());
      continue;
    }
    warn_of_volume(volumes_.set_disposable(name, false), name, of->id());
    lock.unlock();
    if (shared || of->is_task()) continue;
    warn_of_volume(drivers_->remove(name, plugin, false), name, of->id());
  }
}

void ContainerVolumes::recover() {
  std::set<std::string> referenced;
  std::set<std::string> active;
  std::set<std::string> starting;  // A restart policy may already have pinned these mounts.
  std::vector<containers::Mount> substituted;
  const std::lock_guard turn(volumes_turn_);
  {
    const std::lock_guard lock(table_.mutex());
    for (const auto& [id, of] : table_.all()) {
      const bool is_active = of->is_active() || !of->settled;
      if (is_active) active.insert(id);
      for (const containers::Mount& mount : of->spec().mounts()) {
        if (mount.type() == kVolume) referenced.insert(mount.source());
        if (!mount.substitute_source().empty()) substituted.push_back(mount);
        if (is_active) starting.insert(mount.mount_id());
      }
    }
    // Such a container may be running, so its devices and its plugins' volumes stay mounted.
    for (const auto& [id, oci_spec] : unreadable_) {
      active.insert(id);
      referenced.merge(volumes_in_text(oci_spec, table_.directory() + "/volumes/"));
    }
  }
  std::error_code error;
  for (std::filesystem::directory_iterator at(pins_, error), end; at != end; at.increment(error)) {
    if (starting.contains(at->path().filename())) continue;
    warn_of_volume(unpin_volume_path(socket_, at->path()), at->path().filename(), "-");
  }
  for (const containers::Mount& mount : substituted) {  // Version 0.3.0 wrote no markers.
    warn_of_volume(mark_bound_volume({table_.directory()}, mount), mount.source(), "-");
  }
  for (const auto& each : find_bound_volumes(table_, volumes_)) referenced.insert(each.first);
  volumes_.recover(referenced, active);
  drivers_->mounts().recover(active);
}

void ContainerVolumes::keep_anonymous(const ContainerPtr& of) {
  for (const containers::Mount& mount : of->spec().mounts()) {
    if (!mount.anonymous() || is_named_by_service(volumes_, mount.source())) continue;
    const std::lock_guard lock(volumes_turn_);
    const Status kept = volumes_.keep(mount.source(), of->spec().name());
    log::warn("volumes",
              "kept the anonymous volume of a task that is gone; remove it if you do not need its "
              "files name={} container={} target={}{}",
              mount.source(), of->spec().name(), mount.target(),
              kept ? "" : " error=" + kept.error().message);
  }
}

void ContainerVolumes::note_unreadable(const std::string& id, const std::string& oci_spec) {
  const std::lock_guard lock(table_.mutex());
  unreadable_[id] = oci_spec;
}

Result<containers::CreateVolumeResponse> ContainerVolumes::create(
    const containers::CreateVolumeRequest& request) {
  std::string name = request.name().empty() ? "v" + std::to_string(wall_now()) : request.name();
  std::map<std::string, std::string> labels(request.labels().begin(), request.labels().end());
  if (request.anonymous()) {
    name = new_id();
    labels[Volumes::kAnonymousLabel] = "";
  }
  SHOAL_TRY(check_volume_name(name));
  const bool is_new = request.anonymous() || request.name().empty();
  const std::string plugin =
      SHOAL_TRY(drivers_->choose_plugin(is_new ? "" : name, request.driver()));
  const VolumeOptions options(request.options().begin(), request.options().end());
  containers::CreateVolumeResponse response;
  *response.mutable_volume() = SHOAL_TRY(make(name, plugin, labels, options, false, true));
  return response;
}

std::vector<std::string> ContainerVolumes::users_of(const std::string& volume,
                                                    const BoundVolumes& bound) {
  const auto binders = bound.find(volume);
  std::vector<std::string> out;
  const std::lock_guard lock(table_.mutex());
  for (const auto& [id, of] : table_.all()) {
    const auto& mounts = of->spec().mounts();
    const bool uses = std::any_of(mounts.begin(), mounts.end(), [&](const auto& mount) {
      return mount.type() == kVolume && mount.source() == volume;
    });
    if (uses || (binders != bound.end() && binders->second.contains(id))) out.push_back(id);
  }
  for (const auto& [id, oci_spec] : unreadable_) {
    if (std::ranges::count(out, id) != 0) continue;
    if (oci_spec.find(volumes_.path_of(volume)) != std::string::npos) out.push_back(id);
  }
  return out;
}

Result<containers::ListVolumesResponse> ContainerVolumes::list(
    const containers::ListVolumesRequest& request) {
  SHOAL_TRY(table_.ready());
  const std::string& name = request.name();
  containers::ListVolumesResponse response;
  if (request.with_plugins() && name.empty()) {
    response = drivers_->list();
  } else if (request.with_plugins()) {
    *response.add_volumes() = SHOAL_TRY(drivers_->inspect(name));
  } else if (const std::lock_guard lock(volumes_turn_); !name.empty()) {
    *response.add_volumes() = SHOAL_TRY(find_local(name));
  } else {
    for (containers::Volume& volume : volumes_.list()) {
      if (volume.plugin().empty()) *response.add_volumes() = std::move(volume);
    }
  }
  const BoundVolumes bound = find_bound_volumes(table_, volumes_);
  for (containers::Volume& volume : *response.mutable_volumes()) {
    for (const std::string& id : users_of(volume.name(), bound)) volume.add_containers(id);
  }
  return response;
}

Result<containers::Volume> ContainerVolumes::find_local(const std::string& name) const {
  Result<containers::Volume> found = volumes_.find(name);
  if (!found || found->plugin().empty()) return found;
  return not_found("no such local volume: " + name + ": it belongs to plugin " + found->plugin());
}

Status ContainerVolumes::check_unused(const containers::RemoveVolumeRequest& request) {
  const std::string& name = request.name();
  // Only a prune sets `measure`.
  BoundVolumes bound =
      find_bound_volumes(table_, volumes_, request.measure() ? Binders::kAll : Binders::kActive);
  bound[name].merge(find_mounting_containers(table_, name));
  const std::vector<std::string> users = users_of(name, bound);
  if (users.empty()) return ok_status();
  return conflict("remove " + name + ": volume is in use by container " +
                  users.front().substr(0, kShortContainerId) +
                  (users.size() > 1 ? " and " + std::to_string(users.size() - 1) + " more" : "") +
                  ": remove the container first with `shoal rm`");
}

// Who makes a container names its volumes first, and makes them then: none is lost on its way.
Result<containers::RemoveVolumeResponse> ContainerVolumes::remove(
    const containers::RemoveVolumeRequest& request, const std::function<Status()>& check_global) {
  SHOAL_TRY(table_.ready());
  containers::RemoveVolumeResponse response;
  // This may take long, so it comes before the lock. The files on a device are not deleted.
  if (const auto volume = find_local(request.name());
      volume && request.measure() && volume->options().empty()) {
    const Result<uint64_t> bytes = directory_bytes(volume->path(), stopping_);
    if (bytes) response.set_freed_bytes(*bytes);
  }
  const std::string& name = request.name();
  const VolumeLocks::Guard guard(names_, name);
  const std::string plugin =
      request.with_plugins() ? SHOAL_TRY(drivers_->choose_plugin(name, "")) : "";
  if (!plugin.empty()) {
    SHOAL_TRY(check_unused(request));
    SHOAL_TRY(drivers_->remove(name, plugin, request.force(), check_global));
    return response;
  }
  const std::lock_guard lock(volumes_turn_);
  const Result<containers::Volume> found = find_local(name);
  // No list shows an unreadable volume, so only a user who names it gets here.
  const bool unreadable = !found && found.error().code != ErrorClass::kDataLoss;
  if (unreadable && (found.error().code == ErrorClass::kNotFound || request.measure())) {
    return found.error();
  }
  SHOAL_TRY(check_unused(request));
  const std::filesystem::path files = volumes_.path_of(name);
  SHOAL_TRY(unreadable ? remove_unreadable_volume(files.parent_path()) : volumes_.remove(name));
  return response;
}

}  // namespace shoal::worker
