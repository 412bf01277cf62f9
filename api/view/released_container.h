// The document of `shoal inspect`. It is Docker's, except for the members whose released shape or
// value differs. Scripts depend on each difference (docs/reference/compatibility.md).
#pragma once

#include "api/view/value.h"
#include "proto/containers.pb.h"

namespace shoal::cli {

Value container_document(const containers::InspectResponse& inspected);

}  // namespace shoal::cli
