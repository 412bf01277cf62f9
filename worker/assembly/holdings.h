// Lists what a node has and has heard of, for a restored or forced cluster (proto/dispatch.proto).
#pragma once

#include "proto/dispatch.pb.h"
#include "worker/assembly/worker.h"

namespace shoal::worker {

// Call it before the worker applies that cluster's assignments.
dispatch::Holdings holdings_of(const Worker& worker);

}  // namespace shoal::worker
