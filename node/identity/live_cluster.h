// Asks whether the cluster of a backup still runs. The probe shows no certificate and verifies
// none, because the cluster may have rotated its CA since the backup.
//
// Thread rule: it blocks, for a few seconds at most.
#pragma once

#include <optional>
#include <stop_token>
#include <vector>

#include "base/types/id.h"
#include "base/types/ip.h"

namespace shoal::node {

// Returns one of `addresses` at which a manager of `cluster` has a leader.
std::optional<HostPort> find_live_manager(const ClusterId& cluster,
                                          const std::vector<HostPort>& addresses,
                                          const std::stop_token& stop);

}  // namespace shoal::node
