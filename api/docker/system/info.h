// The documents of GET /info and GET /version.
#pragma once

#include "api/docker/json_input.h"
#include "proto/resources.pb.h"

namespace shoal::api::docker {

// `cluster` becomes Swarm.Cluster. It is null on a node that is not a manager.
Value engine_info_document(const resources::SystemDescription& system, const Value& cluster,
                           int api_version);
Value engine_version_document();

}  // namespace shoal::api::docker
