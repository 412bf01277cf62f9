// Finds the writable binds of a sole replica's task that lie on a network file system. Such a task
// may move to another node, which must then have these paths on a network file system too.
//
// Thread rule: any thread. The calls block.
#pragma once

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// Sets `shared_paths` for a task's new container. It fails if the spec names a path there that this
// host has on its own disk, as when the share is not mounted: the task would start empty.
Status find_shared_binds(containers::ContainerSpec& spec);

// Sets `shared_paths` from the mounts of a running container that was created without them.
void recover_shared_binds(containers::Container& container);

}  // namespace shoal::worker
