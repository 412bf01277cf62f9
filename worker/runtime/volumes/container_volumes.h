// ContainerVolumes ties the volumes of this host (volumes.h) to the containers that mount them, and
// serves the volume calls. A volume that a container names is never removed.
//
// Thread rule: any thread. The calls block. Its own lock serializes the creation and the removal of
// volumes. That lock is taken after a container's turn and before the table's lock.
#pragma once

#include <map>
#include <mutex>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "worker/runtime/container_table.h"
#include "worker/runtime/images/image_config.h"
#include "worker/runtime/places.h"
#include "worker/runtime/volumes/volumes.h"

namespace shoal::worker {

class ContainerVolumes {
 public:
  ContainerVolumes(const RuntimePlaces& places, ContainerTable& table, std::stop_token stopping)
      : table_(table),
        stopping_(std::move(stopping)),
        volumes_(places.directory + "/volumes", places.socket) {}

  Result<containers::CreateVolumeResponse> create(const containers::CreateVolumeRequest& request);
  Result<containers::ListVolumesResponse> list(const containers::ListVolumesRequest& request);
  Result<containers::RemoveVolumeResponse> remove(const containers::RemoveVolumeRequest& request);

  // The steps of a container's creation, in this order.
  Status inherit_volumes(containers::ContainerSpec& spec);
  Status name_volumes(const ImageConfig& image, containers::ContainerSpec& spec) const;
  Status make_volumes(const containers::ContainerSpec& spec,
                      const std::vector<containerd::Mount>& rootfs);

  // With the turn held, before a start. The caller releases the volumes even if this call fails.
  Status acquire(const ContainerPtr& of);
  // With the turn held, when the container has no process.
  void release(const ContainerPtr& of);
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

 private:
  std::vector<std::string> users_of(const std::string& volume);

  ContainerTable& table_;
  const std::stop_token stopping_;
  std::mutex volumes_turn_;
  Volumes volumes_;
  std::map<std::string, std::string> unreadable_;  // OCI specs by ID; guarded by the table's lock
};

}  // namespace shoal::worker
