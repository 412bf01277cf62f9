// Removes the kernel state of a worker that no longer runs.
#pragma once

#include <functional>
#include <vector>

#include "node/host_part.h"
#include "node/paths.h"

namespace shoal::node {

// Removes all overlay networks and their endpoints from the kernel, and returns the errors.
// `dns_needed_elsewhere` is passed to the DataPlane. It blocks, and no worker may run.
std::vector<Error> remove_overlays(
    const Paths& paths, std::function<bool(const worker::NamespaceRef&)> dns_needed_elsewhere,
    worker::dataplane::Supervisor* process = nullptr);

// Takes out of the kernel what the worker of this state directory put there. Blocks, not on the
// strand; no worker may run.
void clear_host(const Paths& paths, HostPart& host);

}  // namespace shoal::node
