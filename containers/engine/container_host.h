// ContainerHost provides what a container needs from its host: an init, devices, another PID or
// IPC namespace, an AppArmor profile and bind mounts. It writes the result into the OCI spec.
//
// Thread rule: any thread, with the table's lock free. The calls block.
#pragma once

#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "containers/host/apparmor.h"
#include "containers/network/network_calls.h"
#include "containers/oci/oci_spec.h"
#include "containers/spec/places.h"
#include "containers/table/container_table.h"
#include "containers/volumes/container_volumes.h"

namespace shoal::worker {

class ContainerHost {
 public:
  // `space` is containerd's namespace.
  ContainerHost(const RuntimePlaces& places, std::string space, ContainerTable& table,
                ContainerVolumes& volumes, const ContainerNetworks& networks,
                std::stop_token stopping)
      : places_(places),
        space_(std::move(space)),
        table_(table),
        volumes_(volumes),
        networks_(networks),
        stopping_(std::move(stopping)) {}

  // The result is the spec that is reserved, so no prune can remove the new anonymous volumes.
  Result<containers::ContainerSpec> complete_spec(containers::ContainerSpec spec,
                                                  const ImageConfig& image);
  // Creates the container's directory and its name files.
  Status create_directory(const ContainerPtr& of, const containers::ContainerSpec& spec) const;
  // Checks that this host can run a new container, and creates the container's volumes.
  Status prepare_host(const containers::ContainerSpec& spec,
                      const std::vector<containerd::Mount>& rootfs, OciProcess& process);
  // With the turn held, before each start. After a failed start, the caller releases the volumes.
  Status prepare_start(const ContainerPtr& of);
  // Creates the source of a bind mount that asks for it, and fails if the source is missing. It
  // does nothing for other mounts.
  Status prepare_bind(const containers::Mount& mount) const;
  // The next two calls come after the task has been created.
  Status mount_shared_shm(const ContainerPtr& of, uint32_t pid) const;
  static void restore_tmpfs_modes(const ContainerPtr& of, uint32_t pid);

  // `names_of` is the container whose resolv.conf, hosts and hostname are mounted.
  OciContainer oci_container_of(const containers::ContainerSpec& spec, const OciProcess& process,
                                const ContainerPtr& names_of) const;
  // `netns`: path of its network namespace; empty: a new one.
  google::protobuf::Any oci_spec_of(const containers::Container& record, const OciProcess& process,
                                    const std::string& netns, const ContainerPtr& names_of) const;

  AppArmor& apparmor() { return apparmor_; }

 private:
  const RuntimePlaces& places_;
  const std::string space_;
  ContainerTable& table_;
  ContainerVolumes& volumes_;
  const ContainerNetworks& networks_;
  const std::stop_token stopping_;
  AppArmor apparmor_{places_.directory};
};

}  // namespace shoal::worker
