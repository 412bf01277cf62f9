// Nodes: Docker's document, the row of `node ls` and the text of `node inspect --pretty`.
#pragma once

#include <string>

#include "api/view/value.h"
#include "proto/control.pb.h"

namespace shoal::cli {

// Returns the document of GET /nodes/ID. `cluster` is needed only for Description.TLSInfo.
Value docker_node_document(const common::Node& node,
                           const control::InspectClusterResponse& cluster);
Value node_row(const common::Node& node, bool full);
std::string node_text(const common::Node& node);
// Returns how the node's encrypted tunnel reaches its peers, or null if it has no path.
Value tunnel_value(const common::Node& node);
// Whether the node is behind NAT or uses a relay. Only then does `node ls` have a column of paths.
bool has_indirect_paths(const common::Node& node);

const char* role_text(common::Role role);
// Returns a list of {Code, Cause, Remedy}.
Value warnings_value(const google::protobuf::RepeatedPtrField<common::HealthWarning>& warnings);
// Returns the built-in drivers of every node, in the shape of Plugins in GET /info.
Value driver_names();
std::string gibibytes(uint64_t bytes);  // "7.75GiB"

// Returns "behind NAT", "remote" (model/nat.h), or an empty string.
std::string site_text(const common::NodeAddresses& addresses);

}  // namespace shoal::cli
