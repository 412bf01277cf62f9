// "table bridge shoal-policy" enforces the policies of an overlay's local endpoints, in that
// overlay's namespace. It needs no connection tracking, which many kernels lack for bridges.
//
//     inbound    Judges what a guarded port receives. TCP is judged by its SYN. UDP and SCTP pass
//                if the endpoint started the flow, and are otherwise judged packet by packet. ARP,
//                neighbour discovery, ICMP errors and replies, and later fragments pass. Everything
//                else needs a rule, and tagged and non-IP frames never pass.
//     judge      Maps the port, the source MAC and the source address to a class, which stands for
//                one list of destination ports. `meta mark` holds the class, and the veth pair
//                clears it. A range of ports is stored as single ports and as blocks of 256, so
//                every lookup is in a hash table.
//     outbound   Remembers the UDP and SCTP flows that the endpoint starts. If the endpoint may
//                only reply, it denies them and every SYN, except towards its overlay's subnets.
//
// The rules are the same for all policies, which are only set elements. The key of every element
// starts with the name of a port. Frames that the bridge itself sends come from the daemon or from
// this node's ingress endpoint, and pass. docs/internals/network-policy.md gives the reasons. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "vxlan/filter/nft_table.h"
#include "vxlan/filter/policy_peers.h"
#include "vxlan/model/endpoint_policy.h"
#include "vxlan/model/flows.h"

namespace shoal::vxlan {

inline constexpr TableId kPolicyTable{TableFamily::kBridge, "shoal-policy"};

// These sets hold flows. The rules fill the first two with UDP and SCTP flows, by the side that
// started them. The daemon fills the third with open flows that a change has forbidden.
inline constexpr FamilySets kAcceptedFlows{"accepted4", "accepted6"};
inline constexpr FamilySets kStartedFlows{"started4", "started6"};
inline constexpr FamilySets kRevokedFlows{"revoked4", "revoked6"};

// The flow records of one kind. `other` has the protocols without ports.
struct RecordSets {
  FamilySets with_ports;
  std::string_view other;
  FlowVerdict verdict;
  bool outbound;
};
inline constexpr std::array<RecordSets, 5> kPolicyRecords = {{
    {{"allowed4", "allowed6"}, "allowed_other", FlowVerdict::kAllowed, false},
    {{"denied4", "denied6"}, "denied_other", FlowVerdict::kDenied, false},
    {{"audited4", "audited6"}, "audited_other", FlowVerdict::kWouldDeny, false},
    {{"out_denied4", "out_denied6"}, "out_denied_other", FlowVerdict::kDenied, true},
    {{"out_audited4", "out_audited6"}, "out_audited_other", FlowVerdict::kWouldDeny, true},
}};
inline constexpr uint32_t kPolicyRecordTimeoutMs = 3'600'000;
inline constexpr uint32_t kMaxPolicyRecords = 8192;  // in each set

// Returns the table without elements. The names of its sets stay valid.
const nft::Table& policy_table();

// Returns the elements that enforce the policy at a port, sorted. An endpoint that may only reply
// can still start flows to `nearby`, whose prefixes must not overlap. If `peers` is given, it can
// edit the result afterwards.
std::vector<MapElement> policy_elements(std::string_view port, const EndpointPolicy& policy,
                                        std::span<const HeldAddress> floating,
                                        std::span<const Prefix> nearby = {},
                                        PolicyPeers* peers = nullptr);
// Whether this change of a policy's elements can forbid a flow that was allowed.
bool can_forbid(const MapElement& element, bool added);

MapElement flow_element(const FamilySets& sets, std::string_view port, const OpenFlow& flow);
// For two seconds after this element is added, what the endpoint sends from that UDP port starts no
// flow. A reply to a request from before the policy would otherwise open the way for the client.
MapElement settling_element(std::string_view port, uint16_t udp_port);

std::string port_in_key(const Bytes& key);
// The result is inbound, and its local address is unspecified.
std::optional<OpenFlow> parse_flow_key(const Bytes& key);
// The result has no count and no age.
std::optional<PolicyFlow> parse_record_key(const RecordSets& sets, const Bytes& key);

}  // namespace shoal::vxlan
