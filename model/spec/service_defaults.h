// Applies the defaults of a service to a request. The values are Docker's, and are defined by the
// member initializers in model/services.h.
//
// The leader applies them before it proposes a command. Raft entries and stored specs are therefore
// complete, and are never read through these functions.
#pragma once

#include "proto/services.pb.h"

namespace shoal {

// Fills in the update, rollback and restart sections that `spec` omits. A section that is present
// is taken as it is, because proto3 cannot tell an omitted number from an explicit zero.
void apply_service_defaults(services::ServiceSpec& spec);

// Returns a spec that has all defaults, including the number of replicas. A client that changes
// single fields of a section starts from this spec.
services::ServiceSpec default_service_spec(services::Mode mode);

}  // namespace shoal
