// The flows that network policy records and judges (vxlan/filter/policy_flows.h). Pure values.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>

#include "base/types/ip.h"

namespace shoal::vxlan {

enum class FlowVerdict : uint8_t { kAllowed, kDenied, kWouldDeny };

struct PolicyFlow {
  std::string port;  // port_name() of the endpoint that has the policy
  // The endpoint tried to start this flow, although it may only reply. The peer is the destination.
  bool outbound = false;
  Mac peer_mac;
  std::optional<Ip> peer_address;  // only for TCP, UDP and SCTP
  uint8_t protocol = 0;
  uint16_t destination_port = 0;  // 0 unless the protocol is TCP, UDP or SCTP
  FlowVerdict verdict = FlowVerdict::kAllowed;
  // Since the record was created: TCP SYNs, new UDP flows, and otherwise packets. Every denied UDP
  // packet counts. A record expires after an hour without any, and then starts again at zero.
  uint64_t count = 0;
  uint64_t age_ms = 0;  // since the last of them
};

// An open TCP connection or a recent UDP flow, as the workload's namespace knows it.
struct OpenFlow {
  uint8_t protocol = 0;
  bool inbound = false;  // The peer started it.
  HostPort local;
  HostPort peer;

  friend auto operator<=>(const OpenFlow&, const OpenFlow&) = default;
};

}  // namespace shoal::vxlan
