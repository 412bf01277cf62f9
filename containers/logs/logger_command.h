// Describes how the shim starts shoal-log for a container. log_main.cc explains the two ways.
#pragma once

#include <string>
#include <vector>

#include "containers/spec/places.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// Returns whether an OCI hook starts shoal-log. Otherwise the shim starts it from logger_url().
bool needs_logger_hook(const containers::ContainerSpec& spec);
// Returns the command of that hook, which is empty if the container needs none.
std::vector<std::string> logger_hook(const RuntimePlaces& places,
                                     const containers::Container& record);
std::string logger_url(const RuntimePlaces& places, const containers::Container& record);

}  // namespace shoal::worker
