// ContainerVolumes ties the volumes of this host (volumes.h) to the containers that mount them, and
// serves the volume calls. A volume that a container names or binds is never removed, except that
// `volume rm` ignores the binds of stopped containers. A plugin is asked to remove a volume only by
// `volume rm`, or by `rm -v` or `--rm` of a container that is no task.
//
// Thread rule: any thread. The calls block. A lock for each name serializes the creation and the
// removal of that volume, and is the only lock of this class that is held while a plugin works. It
// is taken after a container's turn, and before volumes_turn_ and the table's lock.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "containers/oci/image_config.h"
#include "containers/spec/places.h"
#include "containers/table/container_table.h"
#include "containers/volumes/bound_volumes.h"
#include "containers/volumes/copy_marks.h"
#include "containers/volumes/volumes.h"

namespace shoal::worker {

class VolumeDrivers;
struct VolumePluginSettings;

class ContainerVolumes {
 public:
  // Without `plugins`, it looks for volume plugins where Docker does.
  ContainerVolumes(const RuntimePlaces& places, ContainerTable& table, std::stop_token stopping,
                   const VolumePluginSettings* plugins = nullptr);
  ~ContainerVolumes();

  Result<containers::CreateVolumeResponse> create(const containers::CreateVolumeRequest& request);
  Result<containers::ListVolumesResponse> list(const containers::ListVolumesRequest& request);
  // `check_global` may refuse the removal of a plugin's volume that all hosts share.
  Result<containers::RemoveVolumeResponse> remove(const containers::RemoveVolumeRequest& request,
                                                  const std::function<Status()>& check_global = {});

  // The steps of a container's creation, in this order.
  Status inherit_volumes(containers::ContainerSpec& spec);
  Status name_volumes(const ImageConfig& image, containers::ContainerSpec& spec) const;
  Status make_volumes(const containers::ContainerSpec& spec,
                      const std::vector<containerd::Mount>& rootfs);

  // With the turn held, before a start. The caller releases the volumes even if this call fails.
  Status acquire(const ContainerPtr& of);
  // Returns the path that the container binds between acquire() and unpin().
  std::string source_of(const containers::Mount& mount) const;
  // With the turn held, when the container has copied its mounts.
  void unpin(const ContainerPtr& of);
  // With the turn held, when the container has no process.
  void release(const ContainerPtr& of);
  // As release(), but plugins keep their volumes mounted until the result is destroyed.
  std::shared_ptr<void> release_after_copy(const ContainerPtr& of);
  // With the turn held. Persists whether the anonymous volumes go when the container is removed.
  void set_disposable(const ContainerPtr& of, bool disposable);
  // With the turn held. Turns the anonymous volumes of an abandoned task into named ones.
  void keep_anonymous(const ContainerPtr& of);
  // With the turn held, after containerd has deleted the container. A volume that another container
  // names is kept.
  void dispose(const ContainerPtr& of);

  // During adoption. A container whose record cannot be read keeps the volumes in its OCI spec.
  void note_unreadable(const std::string& id, const std::string& oci_spec);
  // Runs at the end of the adoption, before any call creates or starts a container.
  void recover();

  // Only a process that stops the containers from outside the daemon may change volumes through it.
  Volumes& store() { return volumes_; }
  CopyMarks& copies() { return copies_; }

 private:
  std::vector<std::string> users_of(const std::string& volume, const BoundVolumes& bound);
  Result<containers::Volume> make(const std::string& name, const std::string& plugin,
                                  const std::map<std::string, std::string>& labels,
                                  const VolumeOptions& options, bool disposable,
                                  bool replaces_lost);
  Status fill(const containers::Mount& mount, const std::vector<containerd::Mount>& rootfs);
  Result<std::string> mount_volume(const std::string& user, const containers::Mount& mount);
  void release_local(const ContainerPtr& of);
  Result<containers::Volume> find_local(const std::string& name) const;
  Status check_unused(const containers::RemoveVolumeRequest& request);

  const std::string socket_;
  const std::string pins_;  // the directory of the pinned paths (volume_files.h)
  ContainerTable& table_;
  const std::stop_token stopping_;
  VolumeLocks names_;
  std::mutex volumes_turn_;
  Volumes volumes_;
  CopyMarks copies_;
  std::shared_ptr<VolumeDrivers> drivers_;
  std::map<std::string, std::string> unreadable_;  // OCI specs by ID; guarded by the table's lock
};

}  // namespace shoal::worker
