// Makes an image of a container's files and settings. containerd computes the new layer.
//
// Thread rule: any thread that may block and holds no turn.
#pragma once

#include "containers/engine/containers.h"
#include "proto/images.pb.h"

namespace shoal::worker {

// As in Docker, the content of volumes and other mounts is left out.
Result<images::CommitContainerResponse> commit_container(
    Containers& runtime, const images::CommitContainerRequest& request);

}  // namespace shoal::worker
