// The document of GET /containers/{id}/stats.
#pragma once

#include "api/docker/json_input.h"
#include "proto/container_control.pb.h"

namespace shoal::api::docker {

// `previous` gives `preread` and `precpu_stats`. It is empty for the first sample.
Value stats_document(const containers::ContainerStats& sample,
                     const containers::ContainerStats& previous);

}  // namespace shoal::api::docker
