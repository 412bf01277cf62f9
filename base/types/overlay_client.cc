#include "base/types/overlay_client.h"

#include "base/types/format.h"

namespace shoal {

Ip client_address(Family family) {
  if (family == Family::kV4) return Ip::v4({169, 254, 83, 53});
  return Ip::v6({0xfd, 0x73, 0x68, 0x6f, 0x61, 0x6c, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1});
}

Status check_subnets_unused(std::string_view network, std::span<const Prefix> subnets,
                            std::span<const UsedPrefix> used) {
  // VPNs split the default route into parts that are shorter than any private range.
  constexpr uint8_t kShortestRange = 7;
  for (const Prefix& subnet : subnets) {
    for (const auto& [prefix, user] : used) {
      if (prefix.length < kShortestRange || !prefix.overlaps(subnet)) continue;
      return conflict(format(
          "subnet {} of network {} overlaps {}, which this machine already uses for {}: use a "
          "network with another --subnet",
          subnet.str(), network, prefix.str(), user));
    }
  }
  return ok_status();
}

}  // namespace shoal
