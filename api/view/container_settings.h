// The container's part of the document of `service inspect`.
#pragma once

#include <string>

#include "api/view/values.h"
#include "proto/containers.pb.h"

namespace shoal::cli {

// These return a service's ContainerSpec, without secrets and configs, and its LogDriver.
Value task_container_spec(const std::string& image, const containers::ContainerSpec& spec);
Value task_log_driver(const containers::ContainerSpec& spec);

}  // namespace shoal::cli
