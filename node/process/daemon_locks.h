// The locks that keep a daemon and `shoald --cleanup` from running at the same time.
#pragma once

#include <string>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"

namespace shoal::node {

enum class RunDirUser { kDaemon, kCleanup };

// Locks the run directory until the descriptor is closed. Daemons share the lock, and a cleanup
// holds it exclusively. Returns kConflict if the lock is not available.
//
// A daemon also takes a read lock of fcntl(). Without it, a shoal-dataplane of 0.3.0 to 0.6.0
// would exit before the daemon is ready to replace it.
Result<UniqueFd> lock_run_dir(const std::string& run_dir, RunDirUser user);

// Returns kConflict if another shoald runs in this network namespace. That daemon may use other
// directories, but its interfaces and nftables tables have the same names and marks.
Status require_no_other_daemon();

}  // namespace shoal::node
