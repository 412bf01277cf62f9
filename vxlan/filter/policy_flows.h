// Reads the flow records of "table bridge shoal-policy" (policy_table.h), and the open connections
// of a workload. Each call opens its own socket and blocks, so any thread may call at any time.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/types/ip.h"
#include "base/types/result.h"
#include "vxlan/netlink/namespace.h"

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

struct PolicyFlows {
  std::vector<PolicyFlow> flows;
  bool full = false;  // A set of records is full, so some flows may be missing.
};

// `overlay` is an overlay's namespace. The result is empty if it has no policy table.
Result<PolicyFlows> read_policy_flows(const NamespaceFd& overlay);

// An open TCP connection or a recent UDP flow, as the workload's namespace knows it.
struct OpenFlow {
  uint8_t protocol = 0;
  bool inbound = false;  // The peer started it.
  HostPort local;
  HostPort peer;

  friend bool operator==(const OpenFlow&, const OpenFlow&) = default;
};

// Lists the flows on all interfaces of a workload's namespace, from its conntrack entries and its
// sockets. This takes some milliseconds.
Result<std::vector<OpenFlow>> list_open_flows(const NamespaceFd& workload);
// Aborts the socket of a TCP connection, which sends a reset to the peer. A socket that is gone is
// no error. kUnimplemented if the kernel lacks CONFIG_INET_DIAG_DESTROY.
Status abort_connections(const NamespaceFd& workload, const std::vector<OpenFlow>& flows);

}  // namespace shoal::vxlan
