// Walks the path from one workload, or from outside the cluster, to a destination.
#pragma once

#include <optional>

#include "diagnose/verdict/why/report.h"
#include "diagnose/why/lookup.h"

namespace shoal::diagnose::why {

// These set the hops, the cause and the destination of the report.
Result<Report> walk_from_workload(const Directory& directory, const Located& source,
                                  const Destination& destination);
// Without `client`, only the firewall rules that apply to every client count.
Result<Report> walk_from_outside(const Directory& directory, const std::optional<Ip>& client,
                                 const Destination& destination);

}  // namespace shoal::diagnose::why
