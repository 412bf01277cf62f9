// Works on the mounts that containerd sees. runc resolves the source of a bind mount in
// containerd's mount namespace, which differs from shoald's when either of them runs in a sandbox.
//
// Thread rule: any thread. The calls block.
#pragma once

#include <functional>
#include <string>

#include "base/types/result.h"

namespace shoal::worker {

// Runs `job` in the mount namespace of the process that listens on the Unix socket `socket`, and
// waits for it. All other namespaces stay the caller's. An empty `socket` means the caller's own.
Status in_mount_namespace_of(const std::string& socket, const std::function<Status()>& job);

// The functions below look at the calling thread's mount namespace.

// Returns true if a file system is mounted at `path`. It sends no request to that file system.
bool is_mount_point(const std::string& path);

// Returns kConflict if a file system is mounted at or below `path`. A recursive delete must ask
// this first, or it would delete that file system's files too.
Status check_nothing_mounted(const std::string& path);

// Returns kInvalidArgument if a bind mount of `path` with that propagation would not receive or
// send mount events. If `path` does not exist, its nearest ancestor counts.
Status check_propagation_source(const std::string& path, const std::string& propagation);

// Returns true if the kernel can make a tree of mounts read-only (Linux 5.12).
bool has_recursive_read_only();

}  // namespace shoal::worker
