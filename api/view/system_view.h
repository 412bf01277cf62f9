// Docker's documents of the engine, and the text of `shoal info`.
#pragma once

#include <string>

#include "api/view/value.h"
#include "proto/resources.pb.h"

namespace shoal::cli {

// Returns the document of GET /info. `cluster` becomes Swarm.Cluster, and is null on a node that is
// not a manager. `debug` says whether the daemon logs debug messages.
Value engine_info_document(const resources::SystemDescription& system, const Value& cluster,
                           int api_version, bool debug);
// Returns the document of GET /version.
Value engine_version_document();

// `info` is the result of info_document() (released_shapes.h).
std::string info_text(const Value& info);
// Docker reports architectures under Go's names.
std::string go_architecture_name(const std::string& machine);

}  // namespace shoal::cli
