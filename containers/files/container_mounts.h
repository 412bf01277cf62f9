// Gives the daemon its own copy of a container's mounts. Nothing of it appears in the host's table
// of mounts, and no device can be opened or program be run through it.
//
// Thread rule: any thread. The calls block.
#pragma once

#include <string>
#include <vector>

#include "base/types/result.h"
#include "containers/oci/oci_spec.h"
#include "containers/table/copy_gate.h"
#include "proto/containerd.pb.h"

namespace shoal::worker {

// Returns a detached bind mount of `file`, which is in the calling thread's mount namespace. Unlike
// the copies below, it keeps the options of the original.
Result<UniqueFd> private_copy_of_mount(const UniqueFd& file, bool follows_links);

// Returns kNotFound if `pid` is no longer a process of the container `id`.
Result<ContainerMounts> mounts_of_process(uint32_t pid, const std::string& id);

// For a container without a process. Sources are looked up as the containerd at `socket` sees them.
// A bind mount whose source is missing is left out, and so is every tmpfs.
Result<ContainerMounts> mounts_of_spec(const std::vector<containerd::Mount>& rootfs,
                                       const OciContainer& container, const std::string& socket);

}  // namespace shoal::worker
