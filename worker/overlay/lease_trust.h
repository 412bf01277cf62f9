// LeaseTrust says whether this host may use the overlay leases that its containers have stored.
#pragma once

#include <cstdint>

namespace shoal::worker {

enum class LeaseTrust : uint8_t {
  kTrusted,
  kUnconfirmed,  // The host may be a clone, or the managers reject it.
  kRemoved,      // The node was removed from its cluster, or is leaving it.
};

}  // namespace shoal::worker
