// Translates the networks, ports, links and DNS settings of POST /containers/create.
#pragma once

#include <string>
#include <vector>

#include "api/docker/json_input.h"
#include "proto/containers.pb.h"

namespace shoal::api::docker {

// Returns kInvalidArgument for settings that conflict with the network mode. As in spec_input.h,
// malformed values are recorded in `body`.
Status read_networking(const JsonInput& body, containers::ContainerSpec& spec,
                       std::vector<std::string>& warnings);

}  // namespace shoal::api::docker
