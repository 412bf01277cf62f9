// Lists what a container has changed in its image, from the upper directory of its overlay.
//
// Thread rule: any thread. The call blocks.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "proto/archives.pb.h"
#include "proto/containerd.pb.h"

namespace shoal::worker {

using ChangeSink = std::function<Status(const std::string& path, archives::Change::Kind kind)>;

// A directory is reported before its content. The mount points that every container has are left
// out, as in Docker.
Status list_layer_changes(const std::vector<containerd::Mount>& rootfs, const ChangeSink& sink);

}  // namespace shoal::worker
