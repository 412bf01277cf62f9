// Translates the body of POST /containers/create into a ContainerSpec.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "api/docker/json_input.h"
#include "proto/containers.pb.h"

namespace shoal::api::docker {

// The stop timeout, in seconds, that stands for Docker's -1. It is 136 years.
inline constexpr uint32_t kNoStopTimeout = UINT32_MAX;
uint32_t stop_timeout_of(int64_t seconds);

struct CreateInput {
  containers::ContainerSpec spec;
  std::vector<std::string> warnings;
  // The entrypoint is [] and there is no command, so the image's command runs on its own.
  bool needs_image_command = false;
};

// Returns kInvalidArgument for a malformed body, and for a field that Shoal refuses.
Result<CreateInput> read_create_input(const JsonInput& body);

}  // namespace shoal::api::docker
