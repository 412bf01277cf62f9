// "table inet shoal-ingress" of a host: how the ports that services publish
// lead from any address of it to a task on any node.
//
//     prerouting, output   a new connection to an address of the host and a published port: one of
//                          the port's lots is drawn, and it is translated to the task that has it
//     follow               what belongs to such a connection carries kIngressMark, by which it is
//                          routed through kIngressLink
//     postrouting          what 127.0.0.1 sends there takes the host's address; nothing else does
//     input                what came to a published port and was not led is refused at once
//     record_*             note the tasks that this host has forwarded to (dnat_record.h)
//
//     map       key                      leads to         elements
//     size4,6   protocol . port          number           one a port that has backends
//     lot4,6    protocol . port . lot    address . port   one a backend; more with client affinity
//     held      protocol . port          (a set)          one a published port
//     bound4,6  protocol . port          (a set)          ports that are not at all addresses
//     at4,6     address . protocol . port                 where these are
//     sizeat4,6 and lotat4,6 are like size and lot, for a port at a single address. Their keys end
//     with that address, so several services can have one port number.
//
// "table netdev shoal-ingress" is at the bridge that kIngressLink is upon, in the network's
// namespace: no other packet pays for it, and no ruleset saved on the host names a missing device.
//
//     in    answers carry the mark before anybody asks whether their way back is the way they came.
//           The link may route 127.0.0.0/8, for the host's own clients: no task gets there by it
//     out   the mark ends here, or the VXLAN packet around would be routed by it
//
// If the kernel has no netdev egress hook, `out` is in "table bridge shoal-ingress" instead.
//
// A connection's first packet holds these numbers in `meta priority`, because all of a mark but its
// top byte belongs to other programs (vxlan/model/policy_rule.h).
//
// The number in `size` says which chain draws: each draws among another number of lots. So nothing
// but elements changes when backends do, and their number is that of the changed ones. Who reads
// `size` while a lot goes may draw one that is gone: it takes the first, which always is there.
//
// Of a service whose clients each have one backend the lot is a hash of the client's address, the
// same on every node, and the number of lots stays when backends change (client_lots.h). Pure.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan {

inline constexpr std::string_view kIngressTable = "shoal-ingress";
inline constexpr std::string_view kIngressMaps[] = {"size4",   "size6",  "lot4",  "lot6", "held",
                                                    "bound4",  "bound6", "at4",   "at6",  "sizeat4",
                                                    "sizeat6", "lotat4", "lotat6"};
inline constexpr std::string_view kLotMaps[] = {"lot4", "lot6", "lotat4", "lotat6"};
// The host's interface on the ingress network.
inline constexpr std::string_view kIngressLink = "shoal_ingress";
// The mark of packets and connections. In a task's namespace, the bits below the mask hold a gate's
// number (ingress_return.h).
inline constexpr uint32_t kIngressMark = 0x53000000;
inline constexpr uint32_t kIngressMask = 0xff000000;

// Whether nftables has the netdev egress hook (Linux 5.16, CONFIG_NETFILTER_EGRESS).
enum class EgressHook : uint8_t { kAvailable, kMissing };

// Each number of backends up to this one has its own chain. A larger number uses the chain of the
// next power of two, which picks again if it finds no backend.
inline constexpr size_t kMostEvenLots = 64;
inline constexpr size_t kMostLots = 32768;  // and backends of a port; more get nothing

// Of a service whose clients each have one backend: so many lots, which leave a few percent of
// unevenness, for so many backends; with more, kManyLots, and then kMostLots. Most clients move
// when a service grows beyond such a number.
inline constexpr size_t kClientLots = 1024;
inline constexpr size_t kClientBackends = 128;
inline constexpr size_t kManyLots = 4096;
inline constexpr size_t kManyBackends = 512;
size_t client_lot_count(size_t backends);  // It is 0 without backends.
std::vector<Ip> spread_clients(std::span<const Ip> backends);

// A published port in one family.
struct IngressLead {
  uint8_t protocol = 0;         // IPPROTO_TCP, _UDP, _SCTP
  uint16_t port = 0;            // of the host
  uint16_t target = 0;          // of the tasks
  std::vector<Ip> lots;         // the backends, or the result of spread_clients()
  bool by_client = false;       // of the latter
  std::optional<Ip> address{};  // of the host, if the port is at a single one

  friend auto operator<=>(const IngressLead&, const IngressLead&) = default;
};

// Of `size` and `lot`.
std::vector<MapElement> elements_of(const IngressLead& lead);
// These return one of those elements. The port must have backends.
MapElement size_element(const IngressLead& lead);
MapElement lot_element(const IngressLead& lead, size_t index);
// What an element of `lot` says; nothing when it is none.
struct IngressLot {
  uint8_t protocol = 0;
  uint16_t port = 0;
  Ip backend;
  std::optional<Ip> address{};  // as in IngressLead
};
std::optional<IngressLot> parse_lot(const MapElement& element);
MapElement held_element(uint8_t protocol, uint16_t port);
// Of `bound` and `at`: the port is published at this address alone; unspecified: in its family.
std::vector<MapElement> bound_elements(uint8_t protocol, uint16_t port, const Ip& address);

// Replaces the table, elements included.
nft::Transaction render_ingress_table(std::span<const MapElement> elements);
nft::Transaction render_ingress_removal();
// The same of the table at the bridge, which has to be there and may take the chains along.
nft::Transaction render_gate_table(EgressHook hook);
nft::Transaction render_gate_removal(EgressHook hook);
std::vector<TableId> gate_tables(EgressHook hook);

// The kernel accepts this transaction only if the hook is available. It needs a scratch namespace.
nft::Transaction render_egress_probe();

}  // namespace shoal::vxlan
