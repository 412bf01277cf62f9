// Follows a connection to a published port through this host's kernel: the DNAT maps, forwarding
// and the firewalls. These functions block, and work in the calling thread's network namespace.
#pragma once

#include <optional>

#include "base/types/ip.h"
#include "model/services.h"
#include "proto/agent_ingress.pb.h"

namespace shoal::diagnose {

struct InboundFlow {
  std::optional<Ip> client;  // absent: any client
  HostPort to;               // An unspecified address stands for the host's main address.
  manager::Protocol protocol = manager::Protocol::kTcp;
};

// Sets the hops, the address and the backends.
Status trace_port_rules(InboundFlow flow, const std::string& hostname,
                        agent::TracePublishedPortResponse& out);

// Opens a TCP connection, and closes it without sending data.
agent::ProbeResult connect_from_host(const HostPort& to);

}  // namespace shoal::diagnose
