// Probes one of the cluster's ports between two nodes. The library is api_doctor.
#pragma once

#include <optional>
#include <string>

#include "api/backend/caller.h"
#include "proto/agent_ports.pb.h"
#include "proto/finding.pb.h"

namespace shoal::api {

struct ProbedNode {
  std::string id;
  std::string hostname;
};

struct PortVerdict {
  std::string port;  // such as "4789/udp"
  // `port-blocked` with its direction. For DATA_PATH_UDP it can also be `mtu-black-hole`, which is
  // about the underlay: an overlay may have lowered its MTU, and work.
  std::optional<diagnose::Finding> finding;
};

// Probes in both directions. `kind` is DATA_PATH_UDP, TUNNEL_UDP, GOSSIP_UDP or GOSSIP_TCP. An open
// port takes some 30 ms, and a blocked UDP port about one second. It fails if either node cannot be
// asked. Call Caller::set_self() first.
Result<PortVerdict> probe_port(Caller& caller, const ProbedNode& one, const ProbedNode& other,
                               agent::ProbeKind kind);

}  // namespace shoal::api
