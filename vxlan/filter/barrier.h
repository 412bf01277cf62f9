// The barrier: "table inet shoal-encrypted" of a host, by which no VXLAN packet of an encrypted
// overlay passes, in or out.
//
//     input    to the data path's port: accepted when its VNI can be read and is not in the set,
//              else dropped and counted ("clear_in")
//     output   to that port: dropped and counted ("clear_out") when its VNI is in the set
//
// An encrypted overlay has no VXLAN device, so this is for what went wrong: a device left over or
// made by hand, a host that still sends in clear. The VNI is read where it lies in the packet, by
// no module's help. Input is after the reassembly of IPv4; an IPv6 fragment too short to hold the
// VNI is dropped, and the others are nothing without it. "Accepted" ends this table's chain only.
//
// Another table, "inet shoal-esp", is for overlays that the kernel's ESP carries (crypt/esp.h).
// Their VXLAN has a port of its own, to which nothing passes that IPsec did not open, or will not
// seal:
//
//     input    to that port: dropped and counted unless it came by ESP
//     output   to that port: dropped and counted unless it leaves by ESP; so is what would quote to
//              its sender a packet that was opened for a port where nobody listens any more
//     forward  to that port: dropped and counted
//
// IPsec would seal whatever is sent to that port, by any user of the host or through it, and the
// other host would believe it. So a packet leaves only from kEspSourcePort and the next, which the
// daemon holds. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string_view>

#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan {

inline constexpr std::string_view kBarrierTable = "shoal-encrypted";
inline constexpr std::string_view kBarrierVnis = "vnis";  // its set
inline constexpr std::string_view kClearIn = "clear_in";  // its counters
inline constexpr std::string_view kClearOut = "clear_out";

// `port`: of the data path.
nft::Table render_barrier(uint16_t port, const std::set<Vni>& vnis);

inline constexpr std::string_view kEspTable = "shoal-esp";
nft::Table render_esp_table();

// The set's element for a VNI, and back: nothing when it is none.
MapElement barrier_element(Vni vni);
std::optional<Vni> vni_of(const MapElement& element);

}  // namespace shoal::vxlan
