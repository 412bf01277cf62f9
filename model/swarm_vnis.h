// Shoal shares the VXLAN port with a Docker Swarm on the same hosts, so their VNIs must differ.
// Swarm counts up from 4096, as Shoal did before 0.3.0. Shoal now allocates from the upper half.
#pragma once

#include <span>

#include "base/types/result.h"
#include "model/objects.h"

namespace shoal::manager {

inline constexpr Vni kFirstUpperVni{1U << 23};

// Returns kConflict if one of the networks could break a Swarm on the default VXLAN port.
Status check_no_swarm_vnis(const Cluster& cluster, std::span<const Network* const> networks);

}  // namespace shoal::manager
