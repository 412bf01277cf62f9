// Tells a user who publishes a port that this host's firewall closes it, and how to open it
// (worker/kernel/port_filter.h).
#pragma once

#include <memory>

#include "proto/rpc/call.h"

namespace shoal::api {

// Makes the answer to `call` name the closed ports that it publishes. `backend` outlives the call.
void report_closed_ports(const std::shared_ptr<rpc::Call>& call, rpc::Handler& backend);

}  // namespace shoal::api
