// The documents that `shoal` prints for an object that Docker has too. Each is Docker's document
// with a table of differences: Shoal's own members, and those whose released shape or value is not
// Docker's. Scripts depend on every row (docs/reference/compatibility.md).
#pragma once

#include "api/view/value.h"
#include "proto/resources.pb.h"

namespace shoal::cli {

Value network_document(const control::InspectNetworkResponse& response);
Value node_document(const common::Node& node);
Value file_document(const services::File& file);
Value volume_document(const containers::Volume& volume);
Value info_document(const resources::SystemDescription& system);

}  // namespace shoal::cli
