// Limits on the size of containers, services and volumes. docs/reference/limits.md lists them.
//
// Only new requests are checked. Stored objects are never checked, and neither are the tasks of a
// stored service, so everything that an older version accepted keeps running.
#pragma once

#include <cstddef>

#include "base/types/result.h"
#include "model/services.h"
#include "proto/containers.pb.h"

namespace shoal {

inline constexpr size_t kMaxVariables = 16'384;
// The kernel refuses to start a program with a longer variable or argument (MAX_ARG_STRLEN).
inline constexpr size_t kMaxArgumentBytes = (128U << 10) - 1;
// This applies to the environment, the command and the labels separately. The kernel gives the
// first two 2 MiB together by default.
inline constexpr size_t kMaxListBytes = 1U << 20;
inline constexpr size_t kMaxContainerLabels = 4096;  // also of a volume
// A node publishes no more ports for one endpoint.
inline constexpr size_t kMaxContainerPorts = 32'768;
inline constexpr size_t kMaxExposedPorts = 131'072;  // all TCP and all UDP ports
// This applies to mounts, sysctls, networks and every other list of a container.
inline constexpr size_t kMaxListEntries = 1024;
// An option may be a regular expression, whose parser takes 2 kB of memory for each byte.
inline constexpr size_t kMaxLogOptionBytes = 16U << 10;

// Each function returns kInvalidArgument with the size that it found and the limit.
Status check_container_limits(const containers::ContainerSpec& spec);
Status check_exec_limits(const containers::ExecRequest& request);
Status check_volume_limits(const containers::CreateVolumeRequest& request);
Status check_service_limits(const manager::ServiceSpec& spec);

}  // namespace shoal
