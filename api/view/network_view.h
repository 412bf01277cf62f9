// The document of GET /networks and GET /networks/ID.
#pragma once

#include <map>
#include <string>

#include "api/docker/json_input.h"
#include "proto/control.pb.h"

namespace shoal::api::docker {

// What this host knows about the endpoints of a network.
struct EndpointContext {
  std::map<std::string, std::string> container_ids;  // by endpoint ID
  control::StatusResponse status;                    // needed for an overlay network only
  bool verbose = false;                              // adds Services
};

// As in Docker, Containers has only the endpoints of this host.
Value docker_network_document(const control::InspectNetworkResponse& network,
                              const EndpointContext& context = {});

}  // namespace shoal::api::docker
