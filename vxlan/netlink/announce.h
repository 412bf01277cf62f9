// Tells the endpoints of this host that an IP has (another) MAC, so that those who knew the old one
// use the new one at once and not when their neighbour entry has aged (up to 50 s on Linux).
//
// A gratuitous ARP reply, or an unsolicited neighbour advertisement with the override flag
// (RFC 4861, 4.4), sent on br0: it reaches the ports, and ends at vxlan0 or tunnel0.
// Who has no entry for the IP makes none.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/types/ip.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::vxlan {

// The whole Ethernet frame.
std::vector<uint8_t> render_announcement(const Ip& ip, const Mac& mac);

// The same for IPv4 as an ARP request (RFC 5227, 2.3). Some routers ignore the reply.
std::vector<uint8_t> render_arp_announcement(const Ip& ip, const Mac& mac);
// Asks whether a machine uses `ip`, and changes no neighbor cache: an ARP probe (RFC 5227, 2.1.1)
// or the solicitation of duplicate address detection (RFC 4862, 5.4.2).
std::vector<uint8_t> render_probe(const Ip& ip, const Mac& mac);

struct AddressUser {
  Ip ip;
  Mac mac;

  friend bool operator==(const AddressUser&, const AddressUser&) = default;
};
// Returns the sender of an ARP packet, or the target and the sender of a neighbor advertisement.
std::optional<AddressUser> parse_address_user(std::span<const uint8_t> frame);

// A raw socket of the calling thread's namespace that sends frames on any of its links.
Result<UniqueFd> open_announcer_here();

// `link_index`: br0's.
Status announce(const UniqueFd& announcer, int link_index, const Ip& ip, const Mac& mac);

}  // namespace shoal::vxlan
