// A routing policy rule, as `ip rule` shows it, and the firewall marks that Shoal's rules match.
//
// On the host, Shoal uses only the top byte of a packet's mark, and keeps the other bits:
//
//     0x5U   a connection of the routing mesh
//     0x4U   a connection to a port that is published on a bridge
//
// U is 3 by default. If the connection's host address has source routing rules, U is the number of
// that address's uplink.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>

#include "base/types/ip.h"

namespace shoal::vxlan {

inline constexpr uint32_t kMarkByte = 0xff000000;
inline constexpr uint32_t kMarkKindMask = 0xf0000000;
inline constexpr uint32_t kMeshKind = 0x50000000;
inline constexpr uint32_t kBridgeKind = 0x40000000;
inline constexpr uint32_t kEitherKindMask = 0xe0000000;  // with kBridgeKind, matches both kinds
inline constexpr uint32_t kUplinkMask = 0x0f000000;
inline constexpr uint32_t kNoUplink = 0x03000000;

// The kernel's numbers.
inline constexpr uint32_t kMainTable = 254;
inline constexpr uint32_t kLocalTable = 255;
inline constexpr uint32_t kMainPriority = 32766;
// systemd-networkd removes the rules of all other programs, except those with this protocol.
inline constexpr uint8_t kKernelProtocol = 2;

struct PolicyRule {
  enum class Action : uint8_t { kLookup, kGoto, kNop, kOther };

  Family family = Family::kV4;
  uint32_t priority = 0;
  Action action = Action::kLookup;
  uint32_t target = 0;  // the table of kLookup, or the priority of kGoto
  uint32_t mark = 0;
  uint32_t mask = 0;  // 0: any mark
  std::optional<Prefix> from;
  std::optional<Prefix> to;
  std::string iif;
  std::optional<uint32_t> suppress_prefix_length;
  uint8_t protocol = kKernelProtocol;
  // Only the rules of other programs have these.
  bool inverted = false;
  bool has_other_selectors = false;

  friend auto operator<=>(const PolicyRule&, const PolicyRule&) = default;
};

}  // namespace shoal::vxlan
