// Finds what containers have mounted without trusting Shoal's records of them.
//
// Thread rule: any thread. The calls block on local disks only.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "containers/host/mount_table.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

class Volumes;

// The table is empty if the process does not exist.
MountTable mounts_of_process(uint32_t pid);

// Translates the daemon's paths into locations, with the mounts at the time of its construction.
class HostLocations {
 public:
  HostLocations();
  std::string locate(const std::string& path) const;
  bool is_on_network_file_system(const std::string& path) const;

 private:
  MountTable mounts_;
  std::set<std::string> remote_;
};

// Returns the binds and volumes in a container's OCI spec, each as a bind of its path.
//
// Up to 0.4.0, the spec names only the pin of a subpath (volume_files.h). The mounts of the process
// then tell the volume. `find_pid` returns 0 without a process. If it fails, every volume counts.
std::vector<containers::Mount> recover_mounts(const std::string& id, const std::string& oci_spec,
                                              const Volumes& volumes,
                                              const std::function<Result<uint32_t>()>& find_pid);

}  // namespace shoal::worker
