// "table inet shoal-untracked": the host is not to remember VXLAN packets of
// overlays as connections. They are none: answers come from another port than questions went to,
// so each is the first one for ever, and costs a search and a place in the table all the same.
//
//     input, output   to one of these ports: connection tracking lets it be. What only passes
//                     through the host is tracked, as it may need translating
//
// Each rule covers one half of the VNIs. Docker Swarm shares the port and uses the lower half, so
// its packets stay tracked, as the host's firewall may expect.
//
// Connections inside overlays are not the host's, and are tracked where they are. Pure.
#pragma once

#include <cstdint>
#include <set>
#include <string_view>
#include <utility>

#include "base/types/ip.h"
#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan {

inline constexpr std::string_view kUntrackedTable = "shoal-untracked";

// A VXLAN port, and the top bit of a VNI that is in use there.
using UntrackedPort = std::pair<uint16_t, uint32_t>;
UntrackedPort untracked_port(uint16_t port, Vni vni);

// Replaces the table. `ports`: of VXLAN; none: it is removed.
nft::Transaction render_untracked(const std::set<UntrackedPort>& ports);

}  // namespace shoal::vxlan
