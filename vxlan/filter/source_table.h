// "table inet shoal-vxlan" admits the VXLAN packets of clear overlays only from the cluster's
// nodes. VXLAN has no authentication, so any UDP datagram to the data path port could otherwise put
// a frame into any overlay of the host.
//
//     input       A packet with one of this host's VNIs must come from a member's address, and
//                 go to this host's data path address. Other VNIs belong to other programs and
//                 pass. Packets that fail either test are dropped and counted.
//                 Counter: "not_a_member".
//     forward     Only a member may send through this host to a member's data path port. Otherwise
//                 masquerading would give a workload's packet this host's address. The host does
//                 not know the VNIs of other nodes, so this applies to all VNIs. Counter:
//                 "forwarded".
//     prerouting  A packet with a member's source address is dropped if it arrives on a kind of
//                 interface that workloads use, and the route to that member leads elsewhere.
//                 Counter: "spoofed".
//
// A process in the host's namespace, and a machine on the underlay that forges a member's address,
// look like a member. Only encryption stops those. Pure.
#pragma once

#include <cstdint>
#include <set>
#include <string_view>

#include "base/types/ip.h"
#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan {

inline constexpr TableId kSourceTable{TableFamily::kInet, "shoal-vxlan"};
inline constexpr std::string_view kSourceMembers = "members";
inline constexpr std::string_view kSourceVnis = "vnis";

// `local` is the address that this host's VXLAN devices bind. All members are of its family.
nft::Table render_source_table(const HostPort& local, const std::set<MapElement>& elements);
std::set<MapElement> source_elements(const std::set<Ip>& members, const std::set<Vni>& vnis);

}  // namespace shoal::vxlan
