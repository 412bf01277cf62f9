// Gives a new container the daemon's defaults for the settings that it lacks.
#pragma once

#include "containers/spec/container_defaults.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

void apply_defaults(const ContainerDefaults& defaults, containers::ContainerSpec& spec);

}  // namespace shoal::worker
