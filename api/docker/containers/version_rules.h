// The rules for containers that depend on the version of the API that a client uses.
#pragma once

#include <string>
#include <vector>

#include "api/docker/json_input.h"
#include "proto/containers.pb.h"

namespace shoal::api::docker {

// Refuses, adapts or warns of the settings in `spec`, which was read from `body`.
Status apply_create_rules(int api_version, const JsonInput& body, containers::ContainerSpec& spec,
                          std::vector<std::string>& warnings);

// Adapts the result of container_summary().
void adapt_summary(int api_version, const containers::Container& container, Value& document);

// Adapts the result of container_details() to Docker's API.
void adapt_details(int api_version, const containers::Container& container, Value& document);

}  // namespace shoal::api::docker
