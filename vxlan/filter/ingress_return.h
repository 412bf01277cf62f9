// The nftables tables in a task's namespace, for answers to take the way that the question
// came: through the gate (the ingress endpoint) of the node that the client asked.
//
//     table inet shoal-ingress
//       arrive   by the sender's MAC, a packet's mark: the gate's number. And its own connection
//                tracking zone: a client may use one port of its own for connections to two nodes,
//                which here would be one
//       named    DNATs TCP to the address of the task's own name, on which its server may listen
//       admit    sees the first packet of a connection: what came through no gate is dropped, as
//                tasks have nothing to say to each other here; else the connection has the mark too
//       back     answers carry the mark, by which they are routed. Those of TCP mostly have it from
//                their socket, and refusals from what they refuse (tcp_fwmark_accept,
//                fwmark_reflect); else it is the connection's. What has no other way out is not to
//                take this one (kReturnLast)
//       unalias  restores the address of a client that has the task's own (client_aliases.h)
//     table inet shoal-heard
//       note     of UDP and SCTP: who asked
//       source   whoever answers them without saying from which address would take that of his way
//                out
//     table netdev shoal-ingress
//       out      by the mark, the gate's MAC as destination
//
// So a packet of TCP meets `arrive` on its way in, `back` and `out` on its way out; `note` and
// `source` are there only where ports of UDP or SCTP are published.
//
// A gate is an element in each of three maps, however many nodes there are; routes and rules are
// the same for all (kReturnVia).
//
// If the kernel has no netdev egress hook, there is no netdev table. Each gate then has a routing
// rule for its mark, a routing table and a neighbour entry instead. The kernel searches routing
// rules one by one, so this is only the fallback. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "vxlan/filter/ingress_table.h"

namespace shoal::vxlan {

// A separate table, because nft reads all elements of a table that it lists, at 20 us each.
inline constexpr std::string_view kHeardTable = "shoal-heard";

// Who answers have as next hop, whoever it is: egress puts in the gate's MAC.
const Ip& return_via(Family family);

// A node's own endpoint on the ingress network.
struct IngressGate {
  Ip address;  // its number is made of the last three bytes
  Mac mac;

  friend auto operator<=>(const IngressGate&, const IngressGate&) = default;
};

// Returns the firewall mark of connections that arrived through the gate.
uint32_t gate_mark(const IngressGate& gate);
// Returns the next hop that stands for the gate when there is no egress hook. A gate without an
// IPv4 address has no IPv4 next hop.
std::optional<Ip> gate_next_hop(const IngressGate& gate, Family family);

struct ReturnTables {
  std::string ifname;    // of the task's interface on the ingress network
  std::optional<Ip> v4;  // its addresses there
  std::optional<Ip> v6;
  std::optional<Ip> named{};  // the IPv4 address that its service's name has inside the task

  friend bool operator==(const ReturnTables&, const ReturnTables&) = default;
};

// What a gate has in "table inet", and in "table netdev".
std::vector<MapElement> arrival_elements(const IngressGate& gate);
MapElement departure_element(const IngressGate& gate);

// These replace or remove all tables. No two gates may have the same
// number. `datagrams`: whether tasks may be asked by UDP or SCTP.
nft::Transaction render_return_tables(const ReturnTables& tables,
                                      std::span<const IngressGate> gates, bool datagrams,
                                      EgressHook hook);
nft::Transaction render_return_removal();

}  // namespace shoal::vxlan
