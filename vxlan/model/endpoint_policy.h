// EndpointPolicy is the network policy of one local endpoint on one overlay, with all names
// resolved. vxlan/filter/policy_table.h enforces it. Pure values.
#pragma once

#include <compare>
#include <cstdint>
#include <vector>

#include "base/types/ip.h"
#include "base/types/shared_list.h"

namespace shoal::vxlan {

struct AllowedPorts {
  uint8_t protocol = 0;  // IPPROTO_TCP, IPPROTO_UDP or IPPROTO_SCTP
  uint16_t first = 0;
  uint16_t last = 0;  // inclusive

  friend auto operator<=>(const AllowedPorts&, const AllowedPorts&) = default;
};

// A packet belongs to a peer if it has the peer's source MAC and one of its source addresses. The
// address matters because a peer that forwards packets puts its own MAC on those of others.
struct AllowedPeer {
  Mac mac;
  // The addresses of the managers' record. The IPv6 link-local address that derives from the MAC,
  // and the floating addresses that the peer holds, are allowed without being listed.
  std::vector<Ip> addresses;
  // This is true for a node's ingress endpoint, which forwards the packets of outside clients.
  bool any_address = false;

  friend auto operator<=>(const AllowedPeer&, const AllowedPeer&) = default;
};

struct InboundRule {
  // The data plane reads only the chunks that it does not share with the previous policy.
  SharedList<AllowedPeer> peers;
  std::vector<AllowedPorts> ports;  // empty: every port and every IP protocol

  friend bool operator==(const InboundRule&, const InboundRule&) = default;
};

struct EndpointPolicy {
  // Nothing is dropped, and the flows that would be are recorded as such.
  bool audit = false;
  // Only `rules` admit new inbound flows. Otherwise all of them pass, and are recorded.
  bool restricted = false;
  // Their order does not matter. A peer may be in several, and port ranges may overlap.
  std::vector<InboundRule> rules;
  // The endpoint has `shoal.allow.out`. It may answer, but may not start a flow that a neighbour
  // would route out of the overlay. On the ingress network, it may not start any flow.
  bool replies_only = false;

  friend bool operator==(const EndpointPolicy&, const EndpointPolicy&) = default;
};

}  // namespace shoal::vxlan
