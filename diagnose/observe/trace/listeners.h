// Lists the listening sockets of a network namespace, and decides whether one accepts a flow.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "base/types/ip.h"
#include "base/types/result.h"
#include "proto/agent_trace.pb.h"

namespace shoal::worker {

// Lists the TCP or the UDP sockets of the calling thread's namespace, without Shoal's resolver.
Result<std::vector<agent::ListeningSocket>> list_listeners(bool udp);

// Returns the hop "listener". `workload` names the namespace's owner in the finding.
diagnose::Hop judge_listeners(std::span<const agent::ListeningSocket> sockets,
                              const HostPort& destination, bool udp, const std::string& workload);

}  // namespace shoal::worker
