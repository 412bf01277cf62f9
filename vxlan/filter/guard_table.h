// "table bridge shoal-guard" checks the frames that endpoints send into a bridge. Each overlay's
// namespace has one, and the host's namespace has one for all local bridge networks.
//
//     prerouting  Drops a frame that claims another endpoint's address in its Ethernet or IP
//                 source, in ARP, or in neighbour discovery. Addresses that belong to no endpoint
//                 of the network pass, so routers and floating addresses work. The hook runs before
//                 the bridge learns the source. An ordinary IP packet costs one lookup.
//     input       Does the same for frames to 01:80:c2:00:00:0X, which skip prerouting. LLDP skips
//                 both hooks, unless the port forwards it (PortConfig::forward_lldp).
//     forward     Limits each endpoint's broadcast and multicast frames towards other hosts, and
//                 keeps those of ARP, neighbour discovery, IGMP and MLD on this host.
//     isolate     In the host's namespace, drops the frames between two ports of the set
//     "isolated",
//                 unless the sender addressed them to the host. br_netfilter bridges such a frame
//                 after the DNAT of a published port, and the kernel's own flag would block it.
//     output      Keeps the same kinds of frames on this host if the daemon sends them.
//
// The rules are the same for any endpoints and networks, which are only set elements. Frames from a
// port that is not in the map "ports" pass unchecked. That map gives the number of the port's
// network, which the rules keep in `meta priority` while they check a frame. The kernel's own
// `meta ibrname` is optional, and a frame from a veth pair has no priority to lose.
//
// nft cannot load a rule that looks up raw bytes in a set of addresses, and a saved ruleset must
// load again. The checks of neighbour discovery therefore have their own sets. Pure.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/ip.h"
#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan {

inline constexpr TableId kGuardTable{TableFamily::kBridge, "shoal-guard"};

// Each of these sets counts the frames that were dropped for one reason, by network number. The
// set's name is also the reason's name in `shoal status` and in the metrics.
inline constexpr std::string_view kSpoofedMac = "spoofed_mac";
inline constexpr std::string_view kSpoofedIp = "spoofed_ip";
inline constexpr std::string_view kSpoofedArp = "spoofed_arp";
inline constexpr std::string_view kSpoofedNd = "spoofed_nd";
inline constexpr std::string_view kStackedVlan = "stacked_vlan";
inline constexpr std::string_view kMulticastRate = "multicast_rate";
inline constexpr std::array kGuardReasons = {kSpoofedMac, kSpoofedIp,   kSpoofedArp,
                                             kSpoofedNd,  kStackedVlan, kMulticastRate};
// These sets count the same frames by port: those of the spoof check, and those of the rate limit.
inline constexpr std::string_view kSpoofers = "spoofers";
inline constexpr std::string_view kFlooders = "flooders";
inline constexpr std::string_view kIsolatedPorts = "isolated";

struct GuardRules {
  bool spoof_check = true;
  std::string uplink;           // the port that leads to other hosts; empty on a local bridge
  uint32_t multicast_rate = 0;  // frames per second and endpoint; 0: unlimited
  uint32_t mtu = 0;             // A longer frame holds several packets (GSO).
  bool isolation = false;       // The table has the chain "isolate".

  friend bool operator==(const GuardRules&, const GuardRules&) = default;
};

// The owner of some addresses on a network.
struct GuardMember {
  std::string port;  // empty for an owner that is no local endpoint, such as a gateway
  Mac mac;           // zero: none. The link-local address that derives from it is included.
  std::vector<Ip> ips;

  friend auto operator<=>(const GuardMember&, const GuardMember&) = default;
};

// Returns the address that Linux derives from a MAC (RFC 4291, appendix A).
Ip link_local_of(const Mac& mac);

// Returns the table without elements.
nft::Table render_guard_table(const GuardRules& rules);
// Returns the counters of a network.
std::vector<MapElement> guard_elements(const GuardRules& rules, uint32_t network);
MapElement isolated_element(std::string_view port);
// Members that share an address also share some of their elements.
std::vector<MapElement> guard_elements(const GuardRules& rules, uint32_t network,
                                       const GuardMember& member);

}  // namespace shoal::vxlan
