// Connects an UpdateReporter to the parts of a running worker.
#pragma once

#include "worker/overlay/reconcile/update_reporter.h"

namespace shoal {
class Strand;
}

namespace shoal::worker {

class PathMonitor;
class SessionClient;
class Worker;

// The arguments outlive the result. If `paths` is null, no peer is checked.
UpdateReporter::Ports update_ports(Worker& worker, PathMonitor* paths, SessionClient& session,
                                   Strand& strand);

}  // namespace shoal::worker
