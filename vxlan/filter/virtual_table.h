// "table inet shoal-nat" confines the network of the nodes' virtual addresses to gossip between the
// hosts. Workloads and the host's LAN can neither reach nor spoof it, nothing is routed into it or
// out of it, and other nodes cannot use it to reach the services of a host behind NAT. Pure.
#pragma once

#include <string_view>

#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan {

inline constexpr TableId kVirtualTable{TableFamily::kInet, "shoal-nat"};

nft::Table render_virtual_table(std::string_view link, const Prefix& range, uint16_t gossip_port);

}  // namespace shoal::vxlan
