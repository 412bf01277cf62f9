// Lists the sockets of a network namespace.
#pragma once

#include <vector>

#include "base/types/ip.h"
#include "base/types/result.h"
#include "proto/agent_trace.pb.h"

namespace shoal::diagnose {

// Lists the TCP or the UDP sockets of the calling thread's namespace, without Shoal's resolver.
Result<std::vector<agent::ListeningSocket>> list_listeners(bool udp);

// A TCP connection that waits for an answer to its SYN, or for accept().
struct WaitingConnection {
  bool outbound = false;
  uint16_t local_port = 0;
  HostPort peer;
  uint32_t waited_ms = 0;  // for accept()
};
// The kernel scans the connections of all namespaces for this, which takes milliseconds.
Result<std::vector<WaitingConnection>> list_waiting_connections();

}  // namespace shoal::diagnose
