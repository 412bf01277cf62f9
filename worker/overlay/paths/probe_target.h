// ProbeTarget is one path that this node checks, as reconcile() chooses it. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "base/types/shared_list.h"
#include "worker/types/path_status.h"

namespace shoal::worker {

struct ProbeTarget {
  NodeId peer;
  PathTransport transport = PathTransport::kVxlan;
  NetworkId network;  // carries the probes; both nodes choose the same one
  std::string network_name;
  bool ingress = false;
  bool fixed_mtu = false;  // The network has an MTU option, and so does not follow the path.
  Ip address;
  uint16_t port = 0;              // UDP; for ESP, that of the handshake
  std::array<uint8_t, 32> key{};  // the peer's tunnel key, if the transport is encrypted
  uint32_t mtu = 0;               // of a full-size probe
  // See Path in proto/agent_paths.proto.
  uint32_t lowered_underlay_mtu = 0;
  uint32_t interface_mtu = 0;
  bool lowered_by_black_hole = false;
  bool behind_nat = false;

  PathKey path() const { return {peer, transport}; }

  friend bool operator==(const ProbeTarget&, const ProbeTarget&) = default;
};

// It has each path at most once.
using ProbeTargets = SharedList<ProbeTarget>;

// What the checks of a path mean for load balancing.
enum class PathEvidence : uint8_t {
  kNone,    // The path is not checked, or has no result yet.
  kSilent,  // The peer has never answered, because its daemon is old or down.
  kPasses,  // TCP passes, even if some packets or all large ones are lost.
  kFails,   // The peer's daemon answers by gossip, but TCP does not pass.
};

// Returns the MAC address at which a node receives probes: fe, and 40 bits of the FNV-1a hash of
// its ID.
inline Mac probe_mac(const NodeId& node) {
  uint64_t hash = 0xcbf29ce484222325;
  for (const char c : node.view()) hash = (hash ^ static_cast<uint8_t>(c)) * 0x100000001b3;
  std::array<uint8_t, 6> bytes{0xfe};
  for (size_t i = 1; i < bytes.size(); ++i) bytes[i] = static_cast<uint8_t>(hash >> (8 * i));
  return Mac(bytes);
}

}  // namespace shoal::worker
