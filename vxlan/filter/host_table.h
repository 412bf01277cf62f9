// "table inet shoal": what the host's packet filter does for bridges of ours.
//
//     forward       within one bridge whose endpoints may reach each other: accepted; from or to
//                   an internal bridge: dropped; answers, and what a published port leads to a
//                   bridge: accepted; else from a bridge to the same or another, or from outside
//                   to a bridge: dropped, but for what the gateway mode of the bridge lets in
//                   (direct_rules.h). Its rules are in another order: what most packets are first
//     return_path   before other programs' NAT chains, masquerades the clients of a published port
//                   whose replies would miss the translation: those on the same bridge, the host
//                   itself, and the endpoints of bridges that use the routing mesh
//     postrouting   after those chains, masquerades what leaves the host from a bridge's subnet
//     mss, clamp    a forwarded SYN from or to a bridge or the routing mesh gets an MSS that fits
//                   the routes in both directions, so TCP needs no ICMP behind a narrow uplink
//     loopback      nothing from a bridge is from or to 127.0.0.0/8, which a bridge with published
//                   ports may route
//     invalid,      connection tracking does not translate a TCP segment outside the window, and
//     output        its receiver would answer with a reset that ends the real connection. The host
//                   neither forwards such a segment with a private source, nor sends that reset
//     input         nothing at all from a bridge that the host is deaf on
//
// Bridges are elements of sets, so the rules are as many for one as for a thousand. "Accepted" ends
// this table's chain only: a drop of another table stands. Packets that have nothing to do with
// our bridges pass untouched, but for the guard. Pure.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "vxlan/filter/nft_table.h"
#include "vxlan/filter/reply_routing.h"
#include "vxlan/model/host.h"

namespace shoal::vxlan {

inline constexpr std::string_view kHostTable = "shoal";
// Counts the attempts to connect through this host that the guard drops.
inline constexpr std::string_view kGuardCounter = "not_routed";

// Ports of an endpoint that may be asked for at its own address.
struct OpenPorts {
  Ip ip;
  uint8_t protocol = 0;  // IPPROTO_TCP, _UDP, _SCTP
  uint16_t first = 0;
  uint16_t last = 0;

  friend auto operator<=>(const OpenPorts&, const OpenPorts&) = default;
};

// What a packet carries on the host alone, given to it by rules of the user's.
struct PacketMark {
  uint32_t mark = 0;
  uint32_t mask = UINT32_MAX;  // the bits of a packet's that are compared

  friend bool operator==(const PacketMark&, const PacketMark&) = default;
};

// An endpoint on a bridge of the host. The rules for it match its address, and so leave the
// bridge's other machines alone.
struct GuestAddress {
  std::string bridge;
  Ip ip;
  bool masquerade = false;

  friend bool operator==(const GuestAddress&, const GuestAddress&) = default;
};

struct HostTable {
  std::vector<BridgeRules> bridges;
  // Of bridges that are routed, or trust interfaces; an element each.
  std::vector<OpenPorts> open;
  // Packets with it reach every bridge that is not internal, at any port.
  std::optional<PacketMark> accepted;
  ReplyRouting replies;
  // The host forwarded nothing of that family before bridges of ours needed it, or ports that
  // services publish: it goes on so for whatever is neither from nor to one of them.
  bool guard_v4 = false;
  bool guard_v6 = false;
  bool routing_mesh = false;  // the host has its interface on the ingress network
  // Bridges of others, which the guard is not to close: what they switch passes (with br_netfilter
  // it comes by here). Some of them also have their way out and their published ports.
  std::set<std::string> foreign_bridges;
  std::set<std::string> runtime_bridges;
  std::vector<GuestAddress> guests{};

  friend bool operator==(const HostTable&, const HostTable&) = default;
};

// Whether there is anything for it to do.
bool is_needed(const HostTable& table);
// Replaces the table, or removes it when it is not needed.
nft::Transaction render_host_table(const HostTable& table);

struct HostTableChange {
  std::vector<MapElement> removed;
  std::vector<MapElement> added;
};
// Returns the set elements that turn one table into the other, if the tables differ only in the
// entries of single endpoints (`open` and `other_subnets`) and need the same rules.
std::optional<HostTableChange> diff_host_tables(const HostTable& before, const HostTable& after);

// "table inet shoal-user" is the user's: made with an empty chain when it is absent, never written
// again. Its chain is before ours, so that what it drops is dropped, published or not.
inline constexpr std::string_view kUserTable = "shoal-user";
nft::Table render_user_table();

}  // namespace shoal::vxlan
