#include "worker/runtime/volumes/container_volumes.h"

#include <algorithm>
#include <set>

#include "base/runtime/log.h"
#include "model/quote.h"
#include "worker/runtime/container.h"
#include "worker/runtime/containerd/container_spec.h"
#include "worker/runtime/containerd/host_files.h"
#include "worker/runtime/volumes/volume_size.h"

namespace shoal::worker {
namespace {

constexpr char kVolume[] = "volume";

void warn_of_volume(const Status& status, const std::string& name, const std::string& container) {
  if (status || status.error().code == ErrorClass::kNotFound) return;
  log::warn("volumes", "cannot clean up a volume name={} container={} error={}", name, container,
            status.error().message);
}

}  // namespace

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
    if (mount.anonymous()) mount.set_source(new_id());
    mount.set_volume_path(mount.type() == kVolume ? volumes_.path_of(mount.source()) : "");
  }
  return ok_status();
}

// An anonymous volume is disposable until its container has been created.
Status ContainerVolumes::make_volumes(const containers::ContainerSpec& spec,
                                      const std::vector<containerd::Mount>& rootfs) {
  for (const containers::Mount& mount : spec.mounts()) {
    if (mount.type() != kVolume) continue;
    std::map<std::string, std::string> labels(mount.volume_labels().begin(),
                                              mount.volume_labels().end());
    if (mount.anonymous()) labels[Volumes::kAnonymousLabel] = "";
    const VolumeOptions options(mount.volume_options().begin(), mount.volume_options().end());
    {
      const std::lock_guard lock(volumes_turn_);
      SHOAL_TRY(volumes_.make(mount.source(), labels, options, mount.anonymous()));
    }
    if (mount.no_copy() || mount.inherited()) continue;
    SHOAL_TRY(volumes_.fill(mount.source(), rootfs, mount.target(), stopping_));
  }
  return ok_status();
}

Status ContainerVolumes::acquire(const ContainerPtr& of) {
  for (const containers::Mount& mount : of->spec().mounts()) {
    if (mount.type() == kVolume) SHOAL_TRY(volumes_.acquire(mount.source(), of->id()));
  }
  return ok_status();
}

void ContainerVolumes::release(const ContainerPtr& of) {
  for (const containers::Mount& mount : of->spec().mounts()) {
    if (mount.type() != kVolume) continue;
    warn_of_volume(volumes_.release(mount.source(), of->id()), mount.source(), of->id());
  }
}

void ContainerVolumes::set_disposable(const ContainerPtr& of, bool disposable) {
  for (const containers::Mount& mount : of->spec().mounts()) {
    if (!mount.anonymous()) continue;
    const std::lock_guard lock(volumes_turn_);
    if (!volumes_.find(mount.source())) continue;
    warn_of_volume(volumes_.set_disposable(mount.source(), disposable), mount.source(), of->id());
  }
}

void ContainerVolumes::dispose(const ContainerPtr& of) {
  release(of);
  for (const containers::Mount& mount : of->spec().mounts()) {
    if (!mount.anonymous()) continue;
    const std::string& name = mount.source();
    const std::lock_guard lock(volumes_turn_);
    // recover() may clear the marker while the adoption removes an exited container.
    if (!of->spec().auto_remove() && !volumes_.is_disposable(name)) continue;
    const bool shared =
        std::ranges::any_of(users_of(name), [&](const std::string& id) { return id != of->id(); });
    warn_of_volume(shared ? volumes_.set_disposable(name, false) : volumes_.remove(name), name,
                   of->id());
  }
}

void ContainerVolumes::recover() {
  std::set<std::string> referenced;
  std::set<std::string> active;
  const std::lock_guard turn(volumes_turn_);
  {
    const std::lock_guard lock(table_.mutex());
    for (const auto& [id, of] : table_.all()) {
      if (of->is_active() || !of->settled) active.insert(id);
      for (const containers::Mount& mount : of->spec().mounts()) {
        if (mount.type() == kVolume) referenced.insert(mount.source());
      }
    }
  }
  volumes_.recover(referenced, active);
}

void ContainerVolumes::keep_anonymous(const ContainerPtr& of) {
  for (const containers::Mount& mount : of->spec().mounts()) {
    if (!mount.anonymous()) continue;
    const std::lock_guard lock(volumes_turn_);
    const Status kept = volumes_.keep(mount.source(), of->spec().name());
    log::warn("volumes",
              "kept the anonymous volume of a task that has left the cluster; remove it if you do "
              "not need its files name={} container={} target={}{}",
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
  const std::lock_guard lock(volumes_turn_);
  containers::CreateVolumeResponse response;
  *response.mutable_volume() =
      SHOAL_TRY(volumes_.make(name, labels, {request.options().begin(), request.options().end()}));
  return response;
}

std::vector<std::string> ContainerVolumes::users_of(const std::string& volume) {
  std::vector<std::string> out;
  const std::lock_guard lock(table_.mutex());
  for (const auto& [id, of] : table_.all()) {
    const auto& mounts = of->spec().mounts();
    const bool uses = std::any_of(mounts.begin(), mounts.end(), [&](const auto& mount) {
      return mount.type() == kVolume && mount.source() == volume;
    });
    if (uses) out.push_back(id);
  }
  for (const auto& [id, oci_spec] : unreadable_) {
    if (oci_spec.find(volumes_.path_of(volume)) != std::string::npos) out.push_back(id);
  }
  return out;
}

Result<containers::ListVolumesResponse> ContainerVolumes::list(
    const containers::ListVolumesRequest& request) {
  SHOAL_TRY(table_.ready());
  std::vector<containers::Volume> volumes;
  {
    const std::lock_guard lock(volumes_turn_);
    if (request.name().empty()) {
      volumes = volumes_.list();
    } else {
      volumes.push_back(SHOAL_TRY(volumes_.find(request.name())));
    }
  }
  containers::ListVolumesResponse response;
  for (containers::Volume& volume : volumes) {
    for (const std::string& id : users_of(volume.name())) volume.add_containers(id);
    *response.add_volumes() = std::move(volume);
  }
  return response;
}

// Who makes a container names its volumes first, and makes them then: none is lost on its way.
Result<containers::RemoveVolumeResponse> ContainerVolumes::remove(
    const containers::RemoveVolumeRequest& request) {
  SHOAL_TRY(table_.ready());
  containers::RemoveVolumeResponse response;
  // This may take long, so it comes before the lock. The files on a device are not deleted.
  if (const auto volume = volumes_.find(request.name());
      volume && request.measure() && volume->options().empty()) {
    const Result<uint64_t> bytes = directory_bytes(volume->path(), stopping_);
    if (bytes) response.set_freed_bytes(*bytes);
  }
  const std::lock_guard lock(volumes_turn_);
  const Result<containers::Volume> found = volumes_.find(request.name());
  if (!found && found.error().code != ErrorClass::kDataLoss) return found.error();
  const std::vector<std::string> users = users_of(request.name());
  if (!users.empty()) {
    return conflict("remove " + request.name() + ": volume is in use by container " +
                    users.front().substr(0, kShortContainerId) +
                    (users.size() > 1 ? " and " + std::to_string(users.size() - 1) + " more" : "") +
                    ": remove the container first with `shoal rm`");
  }
  SHOAL_TRY(volumes_.remove(request.name()));
  return response;
}

}  // namespace shoal::worker
