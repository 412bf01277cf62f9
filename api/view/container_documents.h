// Containers as the Docker API returns them. These documents build on those of api/view, whose
// released shapes differ from Docker's in places.
#pragma once

#include "api/docker/json_input.h"
#include "base/types/time.h"
#include "proto/containers.pb.h"

namespace shoal::api::docker {

// Returns one entry of GET /containers/json.
Value container_summary(const containers::Container& container, WallTime now);
// Returns the document of GET /containers/ID/json.
Value container_details(const containers::InspectResponse& inspected);
// Adds SizeRw and SizeRootFs to either document.
void add_container_size(const containers::ContainerSize& size, Value& document);

}  // namespace shoal::api::docker
