// Validation of a container's spec. These checks depend on neither the host nor the image, so a
// worker applies them to each container and the leader applies them to each service.
#pragma once

#include <cstdint>
#include <string>

#include "base/types/result.h"
#include "model/objects.h"
#include "proto/containers.pb.h"

namespace shoal {

// kInvalidArgument: what is wrong, whatever the image.
Status check_container_spec(const containers::ContainerSpec& spec);

// Checks the memory and CPU limits, as check_container_spec() does. Returns kInvalidArgument.
Status check_resources(const containers::Resources& limits);

// "KILL", "SIGKILL", "kill", "9". kInvalidArgument.
Result<uint32_t> parse_signal(const std::string& text);

// Letters, digits, "_", "." and "-", the first a letter or digit.
Status check_volume_name(const std::string& name);

// Returns the DNS servers, search domains, options and extra hosts of `said` if they are valid.
Result<manager::NameSettings> checked_names(const common::NameSettings& said);

}  // namespace shoal
