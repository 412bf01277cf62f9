// A container's root file system before it has a process, as containerd tells it: mounts that are
// not mounted. Nothing of this is ever seen in the host's table of mounts. Any thread.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"
#include "proto/containerd.pb.h"

namespace shoal::worker {

// Its root directory (O_PATH); it is mounted until that is closed. kInternal when it cannot be.
// `while_attached` runs first, in a private mount namespace in which the root is still attached.
Result<UniqueFd> open_image_root(
    const std::vector<containerd::Mount>& rootfs,
    const std::function<Status(const UniqueFd& root)>& while_attached = {});

// A small file of it; empty when there is none. Links lead nowhere else, and only for them it is
// mounted, as they may lead from one layer into another.
Result<std::string> read_in_image(const std::vector<containerd::Mount>& rootfs,
                                  const std::string& path);

// Returns the directory that receives what the container writes.
Result<std::string> writable_layer_of(const std::vector<containerd::Mount>& rootfs);

// Programs test for this empty file to learn that they run in a container.
inline constexpr char kDockerEnvFile[] = "/.dockerenv";
// Creates that file in the writable layer of a container that is not mounted yet.
Status add_dockerenv(const std::vector<containerd::Mount>& rootfs);

}  // namespace shoal::worker
