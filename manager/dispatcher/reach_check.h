// Finds out whether nodes reach each other on a transport, even if no network uses it yet.
//
// It makes the calls of proto/agent_ports.proto, as `shoal doctor` does. The nodes form a ring, and
// each probes its next kReachPeers neighbors. A check therefore takes five calls per node, one
// after the other, and covers all pairs only in a small cluster. Paths to nodes behind NAT are not
// tested.
//
// Thread rule: one thread makes the call, and runs all callbacks.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "manager/dispatcher/reach.h"
#include "manager/dispatcher/relayed_calls.h"

namespace shoal::manager {

inline constexpr size_t kReachPeers = 8;
// All calls together must end before the nodes stop listening, which they do after 20 s.
inline constexpr Duration kReachCallTime = std::chrono::seconds(3);

enum class ReachTransport : uint8_t {
  kTunnel,         // The tunnel's port is open, also to packets that answer nothing.
  kTunnelOrRelay,  // Otherwise, both nodes can connect to the cluster port of one relay.
  kClear,          // The data path port is open.
};

struct ReachQuestion {
  ReachTransport transport = ReachTransport::kTunnel;
  std::vector<NodeId> nodes;
  std::vector<NodeId> relays;  // the managers that relay, which need not be in `nodes`
  uint64_t nonce = 0;          // It differs from that of any other running check.
};

// Sends a serialized request to a node, and calls `done` once within kReachCallTime.
using ReachCall = std::function<void(const NodeId& node, const char* method, std::string request,
                                     RelayedCalls::Done done)>;

// Calls `done` once, possibly before it returns.
void probe_reach(ReachQuestion question, ReachCall call, std::function<void(Reach)> done);

}  // namespace shoal::manager
