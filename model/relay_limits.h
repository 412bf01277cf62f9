// The limits of the calls that the leader relays to a node (control.Cluster/CallNode). Both ends of
// a session enforce them.
#pragma once

#include <chrono>
#include <cstddef>

#include "base/types/time.h"

namespace shoal::manager {

// A request is one message, and an assignment may have to wait for it.
inline constexpr size_t kMaxRelayedRequest = 256U << 10;
inline constexpr size_t kMaxRelayedResponse = 1U << 20;
// A heartbeat waits for at most one chunk of a response.
inline constexpr size_t kRelayedChunk = 32U << 10;
// An error message must fit into gRPC's trailers, also when every byte is escaped.
inline constexpr size_t kMaxRelayedError = 1000;
inline constexpr size_t kMaxRelayedCallsPerNode = 384;
inline constexpr Duration kMaxRelayedCallTime = std::chrono::seconds(10);

}  // namespace shoal::manager
