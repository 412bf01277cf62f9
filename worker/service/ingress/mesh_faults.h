// MeshFaults says what keeps the routing mesh of this host from forwarding. Its reconcile loop
// reports it after a pass. The default value means that nothing is known to be wrong.
#pragma once

#include <cstdint>
#include <set>
#include <tuple>

#include "base/types/ip.h"

namespace shoal::worker {

struct MeshFaults {
  using Port = std::tuple<Family, uint8_t, uint16_t>;  // The numbers are the protocol and the port.

  bool unconfigured = false;  // The kernel refuses the mesh's interface, routes or rules.
  bool unfiltered = false;    // Ports with shoal.allow.published are closed, for lack of a filter.
  bool ipv4_only = false;     // The kernel lacks IPv6, or the MTU is too small for it.
  std::set<Port> taken{};     // Another program has these.

  friend bool operator==(const MeshFaults&, const MeshFaults&) = default;
};

}  // namespace shoal::worker
