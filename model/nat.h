// Nodes behind NAT, and relays (docs/protocol/sessions.md).
//
// The leader sets NodeAddresses::nat_address on a node that it cannot reach at its advertised
// address. When the first such node appears, every node gets a virtual address, which only the
// encrypted tunnel carries. A node behind NAT is known to the others by its virtual address. The
// other nodes keep their real address, and use the virtual one only to talk to nodes behind NAT.
//
// A remote node is treated in the same way, although nothing translates its address. It has the
// label shoal.remote=true, or another address family than the managers. Its NAT address is its own.
#pragma once

#include <optional>

#include "model/objects.h"

namespace shoal::manager {

// The node label that adds a relay ("true") or removes a manager from the relays ("false").
inline constexpr char kRelayLabel[] = "shoal.relay";
inline constexpr char kRemoteLabel[] = "shoal.remote";
inline constexpr size_t kMaxAlternates = 6;

// It lies in 240.0.0.0/4, which is reserved, so that neither a LAN nor Tailscale uses it. The
// addresses are IPv4 on any underlay.
inline Prefix virtual_range() { return {Ip::v4({247, 83, 0, 0}), 16}; }
inline bool is_virtual(const Ip& ip) { return ip.is_v4() && virtual_range().contains(ip); }

inline bool is_behind_nat(const Node& node) { return node.addresses.nat_address.has_value(); }

inline bool has_remote_label(const Labels& labels) {
  const auto label = labels.find(kRemoteLabel);
  return label != labels.end() && label->second == "true";
}

// Returns the virtual address of a node that the others reach only there.
inline std::optional<Ip> virtual_address_in_use(const NodeAddresses& addresses) {
  return addresses.nat_address ? addresses.virtual_address : std::nullopt;
}

// Returns where the other nodes send their gossip.
inline std::optional<HostPort> gossip_address_of(const NodeAddresses& addresses) {
  if (!addresses.gossip) return std::nullopt;
  return HostPort{virtual_address_in_use(addresses).value_or(addresses.gossip->ip),
                  addresses.gossip->port};
}

inline bool is_relay(const Node& node) {
  if (is_behind_nat(node)) return false;
  const auto label = node.spec.labels.find(kRelayLabel);
  if (label != node.spec.labels.end() && label->second == "true") return true;
  if (label != node.spec.labels.end() && label->second == "false") return false;
  return node.spec.role == Role::kManager;
}

}  // namespace shoal::manager
