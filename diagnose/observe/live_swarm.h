// Detects a Docker Swarm on this host, and chooses the ports that Shoal takes beside it.
//
// The detection asks the kernel and not dockerd's API, which may hang or may start a stopped
// dockerd. It therefore misses a Swarm node whose dockerd is stopped or locked.
#pragma once

#include <cstdint>
#include <string>

namespace shoal::diagnose {

struct NodePorts {
  uint16_t cluster = 0;
  uint16_t gossip = 0;
};
inline constexpr NodePorts kStandardPorts{2377, 7946};
// A worker of Swarm leaves 2377 free, but needs it when it is promoted. Both ports always move.
inline constexpr NodePorts kPortsBesideSwarm{12377, 17946};

// Returns whether dockerd holds Swarm's gossip port in the calling thread's network namespace, as
// it does on every node of a Swarm. This searches /proc if any process holds that port.
bool is_swarm_running();

// Returns the ports that a new node takes unless the user names others.
inline NodePorts default_ports(bool beside_swarm) {
  return beside_swarm ? kPortsBesideSwarm : kStandardPorts;
}

// Returns whether Swarm runs now or has run before. A file in `state_dir` records the answer,
// because Docker's FORWARD policy outlives the Swarm, and because shoald boots before dockerd.
// `own_gossip_port` is 0 if it is unknown, and otherwise spares the search on most hosts.
bool has_hosted_swarm(const std::string& state_dir, uint16_t own_gossip_port);

// Returns the sentences that name a new node's ports, or an empty string without a Swarm.
std::string port_notice(NodePorts ports);

}  // namespace shoal::diagnose
