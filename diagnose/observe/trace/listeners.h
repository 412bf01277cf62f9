// Lists the listening sockets of a network namespace.
#pragma once

#include <vector>

#include "base/types/ip.h"
#include "base/types/result.h"
#include "proto/agent_trace.pb.h"

namespace shoal::diagnose {

// Lists the TCP or the UDP sockets of the calling thread's namespace, without Shoal's resolver.
Result<std::vector<agent::ListeningSocket>> list_listeners(bool udp);

}  // namespace shoal::diagnose
