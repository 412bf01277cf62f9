// Volumes are named directories of this host that outlive the containers that use them.
//
//     DIRECTORY/NAME/volume      The record (volume_record.h), and beside it volume.copy.
//     DIRECTORY/NAME/_data       The files.
//     DIRECTORY/NAME/filling     A complete copy of an image's files, on its way into _data.
//     DIRECTORY/NAME/disposable  A marker: its container is being created or removed with it.
//     DIRECTORY/NAME/users/ID    A container that needs the volume's device to stay mounted.
//     DIRECTORY/.removed-TIME    A volume that was removed, until its files are deleted.
//
// Only remove() and the marker "disposable" delete a volume's files. Files that are found in _data
// are adopted, and no deletion crosses a mount point.
//
// A volume with options has a device. Its _data exists only as the mount point of that device, and
// is never deleted recursively. The kernel and users/ hold all state, so a restart loses nothing.
//
// A volume of a plugin has only its record here. The calls of this class never reach a plugin.
//
// Thread rule: any thread. The caller serializes make(), remove() and set_disposable(), and does
// not remove a volume that is in use. The other calls wait only for calls on the same volume.
#pragma once

#include <map>
#include <mutex>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "containers/volumes/volume_locks.h"
#include "model/spec/container_rules.h"
#include "model/spec/mount_rules.h"
#include "proto/containerd.pb.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

struct ImageDirectory;

class Volumes {
 public:
  static constexpr size_t kMost = 10'000;
  // Docker's label. A prune through the Docker API takes only the volumes that have it.
  static constexpr char kAnonymousLabel[] = "com.docker.volume.anonymous";
  // Replaces kAnonymousLabel in keep(). Its value is the name of the task's container.
  static constexpr char kKeptLabel[] = "shoal.kept-from";

  // Devices are mounted where the containerd at `socket` sees them; see mount_namespace.h.
  explicit Volumes(std::string directory, std::string socket = "")
      : directory_(std::move(directory)), socket_(std::move(socket)) {}

  // Returns an existing volume unchanged, or kConflict if `options` or `plugin` contradict it. The
  // caller has checked `name`.
  Result<containers::Volume> make(const std::string& name,
                                  const std::map<std::string, std::string>& labels,
                                  const VolumeOptions& options = {}, bool disposable = false,
                                  const std::string& plugin = "");
  // Repairs the record if necessary. The errors are those of load_volume_record().
  Result<containers::Volume> find(const std::string& name) const;
  enum class Unreadable { kLog, kIgnore };
  std::vector<containers::Volume> list(Unreadable unreadable = Unreadable::kLog) const;  // by name
  // Deletes the volume's files, but never the files on its device. Fails with kConflict while
  // another file system is mounted in the volume's directory.
  Status remove(const std::string& name);
  // Turns an anonymous volume of `container` into a named one.
  Status keep(const std::string& name, const std::string& container);
  // Of its files.
  std::string path_of(const std::string& name) const { return directory_ + "/" + name + "/_data"; }

  // Copies what a root file system that is not mounted has at `target` into a volume that is empty,
  // with owners and modes; one that has something stays as it is. Long for large directories.
  // When it fails or is cut short, the next call does it, unless the volume has a device.
  Status fill(const std::string& name, const std::vector<containerd::Mount>& rootfs,
              const std::string& target, const std::stop_token& stop);

  // The first user mounts the volume's device, and the last one unmounts it. Both calls can be
  // repeated, and neither has an effect on a volume without a device.
  Status acquire(const std::string& name, const std::string& user);
  Status release(const std::string& name, const std::string& user);

  Status set_disposable(const std::string& name, bool disposable);
  bool is_disposable(const std::string& name) const;

  // Finishes the work of a daemon that was killed. It removes the disposable volumes that are not
  // in `referenced`, and releases each device for the users that are not in `active`.
  void recover(const std::set<std::string>& referenced, const std::set<std::string>& active);

 private:
  Result<containers::Volume> load(const std::string& name,
                                  const std::map<std::string, std::string>& labels = {}) const;
  Result<containers::Volume> create(containers::Volume volume, bool disposable);
  Status mount(const containers::Volume& volume) const;
  Status unmount(const std::string& name) const;
  Status unmount_if_unused(const std::string& name) const;
  Status discard(const std::string& name) const;
  Status fill_device(const containers::Volume& volume, const ImageDirectory& source,
                     const std::stop_token& stop) const;
  Status recover_one(const std::string& name, bool referenced, const std::set<std::string>& active);

  const std::string directory_;
  const std::string socket_;

  mutable std::mutex records_mutex_;  // Held to read or write a record, and to rename a directory.
  VolumeLocks locks_;
};

}  // namespace shoal::worker
