// What the path checks know, as plain values. WorkerPart::path_checks() returns a PathSnapshot.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/types/codes.h"
#include "base/types/id.h"
#include "base/types/ip.h"
#include "base/types/time.h"

namespace shoal::worker {

enum class PathTransport : uint8_t { kVxlan, kTunnel, kEsp };

using PathKey = std::pair<NodeId, PathTransport>;
// These two have the numbers of their counterparts in proto/agent_paths.proto.
enum class PathState : uint8_t {
  kUnknown,
  kHealthy,
  kBroken,
  kMtuBlackHole,
  kTcpCorrupted,
  kLossy
};
enum class PathDirection : uint8_t { kUndetermined, kOutbound, kInbound, kBoth };

constexpr std::string_view to_string(PathTransport transport) {
  constexpr std::string_view kNames[] = {"vxlan", "tunnel", "esp"};
  return kNames[static_cast<size_t>(transport)];
}
// The name of a faulty state is the code of its health warning.
inline std::string_view to_string(PathState state) {
  constexpr Code kFaults[] = {Code::kPathBroken, Code::kMtuBlackHole, Code::kTcpCorrupted,
                              Code::kPacketLoss};
  if (state <= PathState::kHealthy) return state == PathState::kHealthy ? "healthy" : "unknown";
  return info_of(kFaults[static_cast<size_t>(state) - static_cast<size_t>(PathState::kBroken)])
      .name;
}
constexpr bool is_faulty(PathState state) { return state > PathState::kHealthy; }

// The path from this node to one peer over one transport. See Path in proto/agent_paths.proto.
struct PathStatus {
  NodeId peer;
  std::string hostname;
  Ip address;
  PathTransport transport = PathTransport::kVxlan;
  std::string port;  // such as "4789/udp"
  PathState state = PathState::kUnknown;
  PathDirection direction = PathDirection::kUndetermined;
  Duration round_trip{};  // zero if no probe was answered
  Instant since{};
  std::string detail;
  std::string network;
  uint32_t mtu = 0;
  uint32_t lowered_underlay_mtu = 0;
  uint32_t interface_mtu = 0;
  bool lowered_by_black_hole = false;
  uint32_t measured_probes = 0;
  uint32_t lost_probes = 0;
  bool dropped_here = false;
  bool dropped_by_peer = false;
  bool behind_nat = false;
  std::string relay;
  bool over_tcp = false;
};

struct PathTotals {
  uint64_t probes_sent = 0;
  uint64_t probes_lost = 0;
  uint64_t bytes_sent = 0;
  uint64_t breaks = 0;
};

struct PathSnapshot {
  std::string hostname;  // of this node
  std::vector<PathStatus> paths;
  PathTotals totals;
};

}  // namespace shoal::worker
