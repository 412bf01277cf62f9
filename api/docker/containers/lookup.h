// Finds the container that a request names, and words the errors as Docker does.
#pragma once

#include <string>
#include <string_view>

#include "api/docker/exchange.h"
#include "proto/containers.pb.h"

namespace shoal::api::docker {

// Returns the container with this name, ID or ID prefix. A name may begin with "/". The error for a
// missing container is kNotFound with "No such container: REFERENCE".
Result<containers::Container> find_container(Exchange& exchange, const std::string& reference);
// Returns the container that the route's {id} names.
Result<containers::Container> find_container(Exchange& exchange);

// Returns kNotFound with "No such container: REFERENCE".
Error no_such_container(std::string_view reference);
// Rewords the backend's error for a missing container, and returns every other error unchanged.
Error container_error(const Error& error, std::string_view reference);

}  // namespace shoal::api::docker
