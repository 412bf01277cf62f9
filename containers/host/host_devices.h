// Finds the devices of the host that a container receives. Any thread.
#pragma once

#include <vector>

#include "base/types/result.h"
#include "containers/oci/oci_spec.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// Returns the devices that --device names, with their paths in the container. It follows symbolic
// links, and a directory stands for all devices below it. Returns kInvalidArgument.
Result<std::vector<OciDevice>> requested_devices(const containers::ContainerSpec& spec);

}  // namespace shoal::worker
