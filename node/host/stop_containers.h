// `shoald --stop-containers`, which shoal-containers.service runs when the host shuts down.
//
// It is a process of its own, so that it also works while the daemon is stopped, crashes or hangs.
// It records the shutdown, waits a bounded time until the daemon has taken the node's tasks out of
// load balancing, and then stops every container through containerd.
#pragma once

#include "base/types/result.h"
#include "node/paths.h"

namespace shoal::node {

// Continues after errors, and logs each of them. No container starts afterwards until the next boot
// or resume_containers().
Status stop_containers_for_shutdown(const Paths& paths);

// `shoald --resume-containers`: restart policies and services may start containers again.
Status resume_containers(const Paths& paths);

}  // namespace shoal::node
