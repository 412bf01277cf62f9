// `shoal image prune --cluster` has every node prune its images, several nodes at a time.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/client/filters.h"
#include "proto/containers.pb.h"

namespace shoal::cli {

// Returns the lines that a prune prints for one image.
std::string removal_lines(const containers::RemoveImageResponse& removal);

// Appends what the nodes removed to `out`. If some are down or fail, the others still prune, and
// the error names those nodes.
Status prune_cluster_images(Client& client, const Filters& filters, std::string& out);

}  // namespace shoal::cli
