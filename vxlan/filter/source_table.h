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
//                 interface that workloads use, and the route to that member leads elsewhere. The
//                 set "uplinks" exempts the interfaces of those kinds that lead to other hosts
//                 (worker/kernel/uplinks.h). Counter: "spoofed".
//
// Each counter has a set, named like it with the suffix "_from". The set holds the source address
// and the input interface of the recent drops.
//
// A process in the host's namespace, and a machine on the underlay that forges a member's address,
// look like a member. Only encryption stops those. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/types/ip.h"
#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan {

inline constexpr TableId kSourceTable{TableFamily::kInet, "shoal-vxlan"};
inline constexpr std::string_view kSourceMembers = "members";
inline constexpr std::string_view kSourceVnis = "vnis";
inline constexpr std::string_view kSourceUplinks = "uplinks";

// The names of a reason's counter, and of the set of its recent senders.
struct SourceDrop {
  std::string_view counter, senders;
};
inline constexpr SourceDrop kDropNotAMember{"not_a_member", "not_a_member_from"};
inline constexpr SourceDrop kDropForwarded{"forwarded", "forwarded_from"};
inline constexpr SourceDrop kDropSpoofed{"spoofed", "spoofed_from"};
inline constexpr std::array kSourceDrops = {kDropNotAMember, kDropForwarded, kDropSpoofed};
// A sender stays in its set for this long after its last dropped packet.
inline constexpr uint32_t kDroppedSenderMs = 15'000;

struct DroppedSender {
  Ip source;
  std::string interface;
};
// Parses an element of a set of senders.
std::optional<DroppedSender> parse_dropped_sender(const MapElement& element);

// `local` is the address that this host's VXLAN devices bind. All members are of its family.
nft::Table render_source_table(const HostPort& local, const std::set<MapElement>& elements);
std::set<MapElement> source_elements(const std::set<Ip>& members, const std::set<Vni>& vnis);
MapElement uplink_element(std::string_view interface);

}  // namespace shoal::vxlan
