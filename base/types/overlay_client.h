// An overlay's client is a machine whose own processes connect into the overlay through a gateway:
// a node after `shoal network expose`, or the machine that runs `shoal vpn`. Both ends of the link
// between a client and its gateway share these values (ADR 0040).
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "base/types/ip.h"
#include "base/types/result.h"

namespace shoal {

// The gateway's end of the link. It has no address, and neither end resolves neighbors.
inline constexpr char kClientLink[] = "client0";
// The client's routes send with this hop limit, and the gateway accepts no other. A packet that the
// client has forwarded therefore never enters, whatever its source address is (RFC 5082).
inline constexpr uint32_t kClientHopLimit = 255;

// Every client has this address on each of its links. The gateway translates it.
Ip client_address(Family family);
inline bool is_client_address(const Ip& ip) { return ip == client_address(ip.family()); }

// Addresses that a machine reaches without the overlay.
struct UsedPrefix {
  Prefix prefix;
  std::string user;  // such as "a route through eth0"
};

// Fails with kConflict if a route to one of `subnets` would divert something in `used`.
Status check_subnets_unused(std::string_view network, std::span<const Prefix> subnets,
                            std::span<const UsedPrefix> used);

}  // namespace shoal
