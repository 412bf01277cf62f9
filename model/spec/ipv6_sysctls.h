// Decides whether a container has IPv6. Docker decides by the loopback interface, so the sysctl
// disable_ipv6 counts for "all" and "lo", but not for "default".
#pragma once

#include "model/services.h"
#include "proto/containers.pb.h"

namespace shoal {

bool container_disables_ipv6(const containers::ContainerSpec& spec);
bool task_disables_ipv6(const manager::TaskSpec& task);

}  // namespace shoal
