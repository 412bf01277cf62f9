// Answers the container runtime's questions about services.
#pragma once

#include "api/backend/parts.h"
#include "base/runtime/strand.h"
#include "containers/writers/service_lookup.h"

namespace shoal::api {

// `cluster` answers control.Cluster. All arguments must outlive the result.
worker::ServiceLookup make_service_lookup(Strand& strand, const Parts& parts,
                                          rpc::Handler& cluster);

}  // namespace shoal::api
