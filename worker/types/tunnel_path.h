// How this node's tunnel reaches its peers, as plain values. See TunnelPath in proto/common.proto.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/types/id.h"
#include "base/types/ip.h"
#include "base/types/time.h"

namespace shoal::worker {

// It has the numbers of TunnelPath.Route.
enum class TunnelRoute : uint8_t { kNone, kDirect, kRelayed };

struct TunnelPath {
  NodeId peer;
  TunnelRoute route = TunnelRoute::kNone;
  NodeId relay;  // of a relayed path
  std::optional<HostPort> address;
  Duration round_trip{};  // zero: not measured
  bool over_tcp = false;
};

struct TunnelPaths {
  std::vector<TunnelPath> paths;  // ordered by peer
  // This node has forwarded these for others since its tunnel started.
  uint64_t relayed_packets = 0;
  uint64_t relayed_bytes = 0;
};

}  // namespace shoal::worker
