// Access to the files of a mounted volume, which a container may change at any moment.
//
// The kernel resolves a subpath and confines it to the volume (openat2). Everything after that uses
// the open file and not its name, so no link and no rename can substitute another file. runc needs
// a name, so the file is pinned: mounted at a path that only the daemon can change.
//
// Thread rule: any thread. The calls block.
#pragma once

#include <chrono>
#include <stop_token>
#include <string>
#include <vector>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"
#include "proto/containerd.pb.h"

namespace shoal::worker {

inline constexpr std::chrono::minutes kCopyTime{10};

struct VolumePath {
  std::string socket;   // containerd's, in whose mount namespace `root` is resolved
  std::string volume;   // for error messages
  std::string root;     // the volume's directory
  std::string subpath;  // Empty means the whole volume.
};

// Mounts the file or directory at `point`, which it creates. Fails with kInvalidArgument if the
// subpath does not exist or leaves the volume.
Status pin_volume_path(const VolumePath& path, const std::string& point);
// Unmounts and removes `point`, if it exists. It never deletes a file of the volume.
Status unpin_volume_path(const std::string& socket, const std::string& point);

struct ImageDirectory {
  UniqueFd root;       // keeps the image mounted
  UniqueFd directory;  // It is invalid if the image has no such directory.
};
Result<ImageDirectory> open_image_directory(const std::vector<containerd::Mount>& rootfs,
                                            const std::string& target, const std::string& volume);

// Copies the files with their owners and modes if `to` is an empty, writable directory. An
// interrupted copy is not resumed, because other hosts may have written to the volume since.
Status copy_if_empty(const ImageDirectory& from, const VolumePath& to, const std::stop_token& stop);

// Returns a path by which other programs reach an open directory.
std::string path_through(const UniqueFd& directory);

}  // namespace shoal::worker
