// What a node knows about a floating IP: the LAN address that a service gets with the label
// `shoal.floating`. The floating addresses inside an overlay are in worker/overlay/lan.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/types/id.h"
#include "base/types/ip.h"

namespace shoal::worker {

enum class FloatingIpState : uint8_t {
  kFree,       // No node holds it at the moment.
  kHeld,       // by `holder`
  kInUse,      // Another machine uses it, or this host has it as an address of its own.
  kElsewhere,  // This host has no running interface on its subnet, and cannot hear the holder.
};

inline const char* to_string(FloatingIpState state) {
  if (state == FloatingIpState::kHeld) return "held";
  if (state == FloatingIpState::kInUse) return "in use";
  return state == FloatingIpState::kElsewhere ? "other subnet" : "free";
}

// The data plane process reports this.
struct FloatingIpStatus {
  Ip address;
  FloatingIpState state = FloatingIpState::kFree;
  NodeId holder{};
  std::optional<Mac> user{};  // For kInUse. It is empty if the user is this host.
  std::string interface{};    // This host's interface on the subnet.
  std::string error{};        // Why this host cannot hold the address.

  friend bool operator==(const FloatingIpStatus&, const FloatingIpStatus&) = default;
};

struct FloatingIpReport {
  FloatingIpStatus status;
  bool held_here = false;
  std::string holder_name{};
  std::vector<std::string> services{};
};

}  // namespace shoal::worker
