// The ports that a task's container has on its host.
#pragma once

#include <vector>

#include "model/services.h"
#include "proto/containers.pb.h"

namespace shoal {

// Returns each port once, with the number that the node allocated. The result is sorted.
std::vector<manager::ServicePort> host_ports_of(const containers::ContainerStatus& container);

}  // namespace shoal
