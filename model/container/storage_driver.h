// The name of the storage driver in `docker info` and in Docker's directory layout.
#pragma once

namespace shoal {

// This is containerd's full name for its snapshotter. The short name "overlayfs" makes cAdvisor
// look for containers in dockerd's containerd namespace, and "overlay2" for dockerd's layers.
inline constexpr char kInfoStorageDriver[] = "io.containerd.snapshotter.v1.overlayfs";

}  // namespace shoal
