// Docker's documents of a container. released_container.h adapts them for `shoal inspect`.
#pragma once

#include "api/view/values.h"
#include "base/types/time.h"
#include "proto/containers.pb.h"

namespace shoal::cli {

// Returns one entry of GET /containers/json.
Value container_summary(const containers::Container& container, WallTime now);
// Returns the document of GET /containers/ID/json.
Value container_details(const containers::InspectResponse& inspected);
// Adds SizeRw and SizeRootFs to either document.
void add_container_size(const containers::ContainerSize& size, Value& document);

// These return one entry of a container's Mounts, and the IPAMConfig of one of its endpoints.
Value mount_point_value(const containers::Mount& mount);
Value ipam_config_value(const common::EndpointSpec& spec);

}  // namespace shoal::cli
