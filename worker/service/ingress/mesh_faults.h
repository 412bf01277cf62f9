// MeshFaults says what keeps the routing mesh of this host from forwarding. Its reconcile loop
// reports it after a pass. The default value means that nothing is known to be wrong.
#pragma once

#include <cstdint>
#include <optional>
#include <set>

#include "base/types/ip.h"

namespace shoal::worker {

struct MeshFaults {
  struct Port {
    Family family = Family::kV4;
    uint8_t protocol = 0;
    uint16_t number = 0;
    std::optional<Ip> address{};  // if it is published at a single one

    friend auto operator<=>(const Port&, const Port&) = default;
  };

  bool unconfigured = false;  // The kernel refuses the mesh's interface, routes or rules.
  bool unfiltered = false;    // Ports with shoal.allow.published are closed, for lack of a filter.
  bool ipv4_only = false;     // The kernel lacks IPv6, or the MTU is too small for it.
  std::set<Port> taken{};     // Another program has these.

  friend bool operator==(const MeshFaults&, const MeshFaults&) = default;
};

}  // namespace shoal::worker
