// The settings of a container under Docker's field names, for `inspect` and `service inspect`.
// Every field of a ContainerSpec that a flag can set appears here.
#pragma once

#include <string>

#include "api/view/values.h"
#include "proto/containers.pb.h"

namespace shoal::cli {

// These return a container's Config, its HostConfig and one entry of NetworkSettings.Networks.
Value container_config(const containers::Container& container);
Value container_host_config(const containers::ContainerSpec& spec);
Value endpoint_settings(const common::EndpointSpec& spec);
// These return the paths that the container cannot read or cannot write, or null if there are none.
Value masked_paths_value(const containers::ContainerSpec& spec);
Value readonly_paths_value(const containers::ContainerSpec& spec);
// Returns the Healthcheck of a container, a service or an image.
Value health_value(const containers::Health& health);
// Returns one entry of a container's Mounts.
Value mount_point_value(const containers::Mount& mount);

// These return a service's ContainerSpec, without secrets and configs, and its LogDriver.
Value task_container_spec(const std::string& image, const containers::ContainerSpec& spec);
Value task_log_driver(const containers::ContainerSpec& spec);

}  // namespace shoal::cli
