// The nftables text of "table inet shoal-untracked": the host is not to remember VXLAN packets of
// overlays as connections. They are none: answers come from another port than questions went to,
// so each is the first one for ever, and costs a search and a place in the table all the same.
//
//     input, output   to one of these ports: connection tracking lets it be. What only passes
//                     through the host is tracked, as it may need translating
//
// Connections inside overlays are not the host's, and are tracked where they are. Pure.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

namespace shoal::vxlan {

inline constexpr std::string_view kUntrackedTable = "shoal-untracked";

// A script that replaces the table in one transaction. `ports`: of VXLAN; none: it is removed.
std::string render_untracked(const std::set<uint16_t>& ports);

}  // namespace shoal::vxlan
