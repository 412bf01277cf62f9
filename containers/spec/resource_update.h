// Merges an update into a container's spec, and describes the result to the OCI runtime. These are
// functions of their arguments.
#pragma once

#include <string>

#include "base/types/result.h"
#include "proto/container_control.pb.h"

namespace shoal::worker {

// Fails with kConflict if the update contradicts a setting that it leaves unchanged, and with
// kInvalidArgument for a value that `create` would refuse.
Result<containers::ContainerSpec> updated_spec(containers::ContainerSpec spec,
                                               const containers::UpdateRequest& update);

// Returns the LinuxResources document for `runc update`. `oci_spec` is the runtime specification
// that a start with the updated spec would use.
Result<std::string> oci_resource_update(const std::string& oci_spec,
                                        const containers::Resources& changed);

}  // namespace shoal::worker
