// Docker's order of a container's networks. The first suitable network provides the default route,
// publishes the ports, and answers for a name that exists on several. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

namespace shoal::worker {

struct NetworkRank {
  int32_t priority = 0;  // from --gw-priority
  bool internal = false;
  bool dual_stack = false;  // It has a gateway of each family, which an overlay never has.
  std::string name;

  friend bool operator<(const NetworkRank& a, const NetworkRank& b) {
    return std::tie(b.priority, a.internal, b.dual_stack, a.name) <
           std::tie(a.priority, b.internal, a.dual_stack, b.name);
  }
};

// The part of a container's settings that one of its endpoints carries. It changes when another
// network is connected or disconnected.
struct EndpointShare {
  std::vector<std::string> ports;
  std::vector<std::string> hosts;  // as NameSettings::hosts
  bool ranked = false;             // as Attachment::ranked
  // The container's bindings before the change. A host port that was assigned keeps its number.
  std::vector<std::string> earlier_bindings;
  bool connects = false;  // The change adds a network, so it must close none of those bindings.
};

}  // namespace shoal::worker
