#include "containers/volumes/volumes.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include "base/runtime/events.h"
#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/mirrored_file.h"
#include "base/runtime/program.h"
#include "base/runtime/unique_fd.h"
#include "containers/host/host_files.h"
#include "containers/host/mount_namespace.h"
#include "containers/volumes/volume_device.h"
#include "containers/volumes/volume_files.h"
#include "containers/volumes/volume_record.h"

namespace shoal::worker {
namespace {

// No volume's name starts with a dot.
constexpr char kRemovedPrefix[] = ".removed-";

std::error_code clear(const std::string& directory) {
  std::error_code error;
  std::filesystem::remove_all(directory, error);
  return error;
}

Status delete_volume_files(const std::string& directory) {
  SHOAL_TRY(check_nothing_mounted(directory));
  const std::error_code error = clear(directory);
  if (!error) return ok_status();
  return internal_error("cannot remove " + directory + ": " + error.message());
}

Status set_aside_unless_directory(const std::string& path) {
  std::error_code error;
  const bool in_the_way = std::filesystem::exists(std::filesystem::symlink_status(path, error)) &&
                          !std::filesystem::is_directory(path, error);
  return in_the_way ? set_aside(path, "a volume needs a directory there") : ok_status();
}

std::vector<std::string> names_in(const std::string& directory) {
  std::vector<std::string> out;
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error), end; at != end;
       at.increment(error)) {
    out.push_back(at->path().filename());
  }
  return out;
}

VolumeOptions options_of(const containers::Volume& volume) {
  return {volume.options().begin(), volume.options().end()};
}

bool has_device(const containers::Volume& volume) {
  return volume.plugin().empty() && !volume.options().empty();
}

// `to` is there only when it has all, on the disk.
Status copy_whole(const std::string& source, const std::string& to, const std::stop_token& stop) {
  const std::string part = to + ".part";
  (void)clear(part);
  const auto copy = [&]() -> Status {
    SHOAL_TRY(run_program({"cp", "-a", "--", source, part}, kCopyTime, stop));
    std::error_code error;
    const UniqueFd made(open(part.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    const bool kept = std::filesystem::is_empty(part, error) || syncfs(made.get()) == 0;
    if (kept && rename(part.c_str(), to.c_str()) == 0) return ok_status();
    return internal_error("cannot write " + to + ": " + std::strerror(errno));
  };
  const Status copied = copy();
  if (!copied.ok()) (void)clear(part);
  return copied;
}

// Into `to`, not in its place: containers may have it mounted. Can be done again when cut short.
Status move_into(const std::string& from, const std::string& to, const std::stop_token& stop) {
  std::error_code error;
  const std::vector<std::filesystem::path> entries(std::filesystem::directory_iterator(from, error),
                                                   {});
  for (const std::filesystem::path& entry : entries) {
    const std::string target = to / entry.filename();
    const bool moved =
        renameat2(AT_FDCWD, entry.c_str(), AT_FDCWD, target.c_str(), RENAME_NOREPLACE) == 0;
    // Between file systems the error is EXDEV, and the copy below would overwrite the target.
    if (!moved && exists(std::filesystem::symlink_status(target, error))) (void)clear(entry);
  }
  // The directory's own owner and mode; and all else, where `to` is another file system.
  SHOAL_TRY(run_program({"cp", "-a", "--", from + "/.", to}, kCopyTime, stop));
  error = clear(from);
  if (!error) return ok_status();
  return internal_error("cannot remove " + from + ": " + error.message());
}

}  // namespace

Result<containers::Volume> Volumes::make(const std::string& name,
                                         const std::map<std::string, std::string>& labels,
                                         const VolumeOptions& options, bool disposable,
                                         const std::string& plugin) {
  if (!options.empty() && plugin.empty()) {
    // The server's name is resolved when the device is mounted.
    SHOAL_TRY(device_mount_of(options, [](const std::string& host) { return host; }));
  }
  const std::lock_guard lock(records_mutex_);
  Result<containers::Volume> found = load(name, labels);
  if (found) SHOAL_TRY(check_same_driver(*found, plugin));
  if (found && plugin.empty() && !options.empty() && options != options_of(*found)) {
    return conflict("volume " + name +
                    " already exists with other options: use another name, or omit the options");
  }
  if (found) return found;
  const bool restores_options =
      found.error().code == ErrorClass::kDataLoss && (!options.empty() || !plugin.empty());
  if (found.error().code != ErrorClass::kNotFound && !restores_options) return found;
  if (!restores_options && names_in(directory_).size() >= kMost) {
    return resource_exhausted(
        "this host has reached the limit of " + std::to_string(kMost) +
        " volumes: remove some with `shoal volume rm`, which deletes their data");
  }
  containers::Volume volume = new_volume_record(name, labels);
  volume.mutable_options()->insert(options.begin(), options.end());
  volume.set_plugin(plugin);
  return create(std::move(volume), disposable);
}

// With records_mutex_ held.
Result<containers::Volume> Volumes::create(containers::Volume volume, bool disposable) {
  const std::string directory = directory_ + "/" + volume.name();
  const std::string data = path_of(volume.name());
  const bool has_data = volume.options().empty() && volume.plugin().empty();
  SHOAL_TRY(set_aside_unless_directory(directory));
  SHOAL_TRY(set_aside_unless_directory(data));
  const auto write = [&]() -> Status {
    SHOAL_TRY(make_directories(has_data ? data : directory));
    // Whoever the container is, it gets there.
    for (const std::string& each : {directory_, directory}) chmod(each.c_str(), 0755);
    if (has_data) chmod(data.c_str(), 0755);
    SHOAL_TRY(set_disposable(volume.name(), disposable));
    return write_volume_record(directory, volume);
  };
  if (const Status written = write(); !written) {
    if (has_data) rmdir(data.c_str());  // The next call would adopt it.
    rmdir(directory.c_str());
    return written.error();
  }
  events::emit("volume", "create", volume.name(), {{"driver", driver_name(volume.plugin())}});
  if (volume.plugin().empty()) volume.set_path(data);
  return volume;
}

Result<containers::Volume> Volumes::find(const std::string& name) const {
  const std::lock_guard lock(records_mutex_);
  return load(name);
}

// With records_mutex_ held.
Result<containers::Volume> Volumes::load(const std::string& name,
                                         const std::map<std::string, std::string>& labels) const {
  // What is no name may lead out of the directory.
  Result<containers::Volume> volume =
      check_volume_name(name) ? load_volume_record(directory_ + "/" + name, name, labels)
                              : Result<containers::Volume>(not_found(name));
  if (!volume && volume.error().code == ErrorClass::kNotFound) {
    return not_found("no such volume: " + name.substr(0, 64) + ": see `shoal volume ls`");
  }
  if (volume && volume->plugin().empty()) volume->set_path(path_of(name));
  return volume;
}

std::vector<containers::Volume> Volumes::list(Unreadable unreadable) const {
  std::vector<containers::Volume> out;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(directory_, error)) {
    auto volume = find(entry.path().filename());
    if (volume) {
      out.push_back(std::move(*volume));
    } else if (unreadable == Unreadable::kLog && volume.error().code != ErrorClass::kNotFound) {
      log::warn("volumes", "skipped an unreadable volume error={}", volume.error().message);
    }
  }
  std::sort(out.begin(), out.end(),
            [](const auto& a, const auto& b) { return a.name() < b.name(); });
  return out;
}

Status Volumes::remove(const std::string& name) {
  const Result<containers::Volume> volume = find(name);
  if (!volume && volume.error().code != ErrorClass::kDataLoss) return volume.error();
  if (!volume || has_device(*volume)) SHOAL_TRY(unmount(name));
  const Status discarded = discard(name);
  if (!discarded) return discarded.error().wrap("cannot remove volume " + name);
  events::emit("volume", "destroy", name,
               {{"driver", driver_name(volume ? volume->plugin() : "")}});
  return ok_status();
}

// The rename commits the removal, so the rest of an interrupted one is never adopted.
Status Volumes::discard(const std::string& name) const {
  const std::string directory = directory_ + "/" + name;
  SHOAL_TRY(check_nothing_mounted(directory));
  const std::string removed = directory_ + "/" + kRemovedPrefix + std::to_string(wall_now());
  std::unique_lock lock(records_mutex_);
  // A full disk may have no room for another name, and must not prevent a removal.
  if (rename(directory.c_str(), removed.c_str()) != 0) return delete_volume_files(directory);
  lock.unlock();
  (void)sync_directory_of(removed);
  return delete_volume_files(removed);
}

Status Volumes::keep(const std::string& name, const std::string& container) {
  const std::lock_guard lock(records_mutex_);
  containers::Volume volume = SHOAL_TRY(load(name));
  SHOAL_TRY(set_disposable(name, false));
  volume.mutable_labels()->erase(std::string(kAnonymousLabel));
  (*volume.mutable_labels())[std::string(kKeptLabel)] = container;
  return write_volume_record(directory_ + "/" + name, std::move(volume));
}

Status Volumes::fill(const std::string& name, const std::vector<containerd::Mount>& rootfs,
                     const std::string& target, const std::stop_token& stop) {
  const VolumeLocks::Guard lock(locks_, name);
  const containers::Volume volume = SHOAL_TRY(find(name));
  std::error_code error;
  const std::string filling = directory_ + "/" + name + "/filling";
  if (!std::filesystem::exists(filling, error)) {
    if (!has_device(volume) && !std::filesystem::is_empty(volume.path(), error)) return ok_status();
    const ImageDirectory from = SHOAL_TRY(open_image_directory(rootfs, target, name));
    if (!from.directory.valid()) return ok_status();
    if (has_device(volume)) {
      const Status filled = fill_device(volume, from, stop);
      const Status unmounted = unmount_if_unused(name);
      return filled ? unmounted : filled;
    }
    SHOAL_TRY(copy_whole(path_through(from.directory), filling, stop));
  }
  return move_into(filling, volume.path(), stop);
}

Status Volumes::fill_device(const containers::Volume& volume, const ImageDirectory& source,
                            const std::stop_token& stop) const {
  const auto as_given = [](const std::string& host) { return host; };
  const DeviceMount device = SHOAL_TRY(device_mount_of(options_of(volume), as_given));
  if (device.type == "tmpfs" || (device.flags & MS_RDONLY) != 0) return ok_status();
  SHOAL_TRY(mount(volume));
  return copy_if_empty(source, {socket_, volume.name(), volume.path(), ""}, stop);
}

Status Volumes::mount(const containers::Volume& volume) const {
  // users/ tells recover() that a device may be mounted.
  SHOAL_TRY(make_directories(directory_ + "/" + volume.name() + "/users"));
  const std::string path = path_of(volume.name());
  bool mounted = false;
  SHOAL_TRY(in_mount_namespace_of(socket_, [&] {
    mounted = is_mount_point(path);
    return ok_status();
  }));
  if (mounted) return ok_status();
  const auto attempt = [&]() -> Status {
    const DeviceMount device = SHOAL_TRY(device_mount_of(options_of(volume), resolve_server));
    SHOAL_TRY(make_directories(path));
    return in_mount_namespace_of(socket_, [&] { return mount_device(device, path); });
  };
  const Status done = attempt();
  return done ? done : Status(done.error().wrap("volume " + volume.name()));
}

// Also removes the mount point, so that no container can write to this host's disk instead.
Status Volumes::unmount(const std::string& name) const {
  const std::string path = path_of(name);
  return in_mount_namespace_of(socket_, [&]() -> Status {
    while (is_mount_point(path)) {
      if (umount2(path.c_str(), MNT_DETACH | UMOUNT_NOFOLLOW) == 0) continue;
      return internal_error("cannot unmount " + path + ": " + std::strerror(errno));
    }
    // This also detaches the copies of the mount in other mount namespaces.
    if (rmdir(path.c_str()) == 0 || errno == ENOENT) return ok_status();
    return conflict("cannot remove the mount point " + path + ": " + std::strerror(errno) +
                    ": move its files away");
  });
}

Status Volumes::unmount_if_unused(const std::string& name) const {
  std::error_code error;
  const bool unused = std::filesystem::is_empty(directory_ + "/" + name + "/users", error);
  return unused ? unmount(name) : ok_status();
}

Status Volumes::acquire(const std::string& name, const std::string& user) {
  const Result<containers::Volume> volume = find(name);
  if (!volume && volume.error().code == ErrorClass::kDataLoss) return volume.error();
  // Without a readable record, a plain volume still works, and a device has no mount point.
  if (!volume || !has_device(*volume)) return ok_status();
  const VolumeLocks::Guard lock(locks_, name);
  SHOAL_TRY(mount(*volume));
  return write_file_atomic(directory_ + "/" + name + "/users/" + user, "", 0600,
                           Outlives::kProcess);
}

Status Volumes::release(const std::string& name, const std::string& user) {
  const std::string users = directory_ + "/" + name + "/users/";
  std::error_code error;
  if (!std::filesystem::exists(users, error)) return ok_status();
  const VolumeLocks::Guard lock(locks_, name);
  SHOAL_TRY(remove_file(users + user));
  return unmount_if_unused(name);
}

Status Volumes::set_disposable(const std::string& name, bool disposable) {
  const std::string marker = directory_ + "/" + name + "/disposable";
  if (disposable) return write_file_atomic(marker, "", 0600, Outlives::kProcess);
  if (!is_disposable(name)) return ok_status();
  SHOAL_TRY(remove_file(marker));
  return sync_directory_of(marker);
}

bool Volumes::is_disposable(const std::string& name) const {
  std::error_code error;
  return std::filesystem::exists(directory_ + "/" + name + "/disposable", error);
}

void Volumes::recover(const std::set<std::string>& referenced,
                      const std::set<std::string>& active) {
  for (const std::string& name : names_in(directory_)) {
    const Status recovered = recover_one(name, referenced.contains(name), active);
    if (recovered) continue;
    log::warn("volumes", "cannot clean up a volume name={} error={}", name,
              recovered.error().message);
  }
}

Status Volumes::recover_one(const std::string& name, bool referenced,
                            const std::set<std::string>& active) {
  if (name.starts_with(kRemovedPrefix)) return delete_volume_files(directory_ + "/" + name);
  if (is_disposable(name) && !referenced) {
    const Status removed = remove(name);
    const bool no_record = !removed && removed.error().code == ErrorClass::kNotFound;
    return no_record ? discard(name) : removed;
  }
  SHOAL_TRY(set_disposable(name, false));
  const std::string users = directory_ + "/" + name + "/users/";
  std::error_code error;
  if (!std::filesystem::exists(users, error)) return ok_status();
  const VolumeLocks::Guard lock(locks_, name);
  for (const std::string& user : names_in(users)) {
    if (!active.contains(user)) SHOAL_TRY(remove_file(users + user));
  }
  return unmount_if_unused(name);
}

}  // namespace shoal::worker
