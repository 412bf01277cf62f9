// The daemon's LeaderLink. It shares the connection of the other calls to the leader.
#pragma once

#include <functional>

#include "manager/api/leader_calls.h"
#include "manager/dispatcher/leader_link.h"

namespace shoal::manager {

// This metadata of ForwardSession carries ForwardedNode::source.
inline constexpr char kSourceMetadata[] = "shoal-source";

// `calls` is called at each use of the link, and not before.
LeaderLink grpc_leader_link(const std::function<LeaderCalls&()>& calls);

}  // namespace shoal::manager
