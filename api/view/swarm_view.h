// Docker's documents of the swarm.
#pragma once

#include <string>

#include "api/view/value.h"
#include "proto/control.pb.h"

namespace shoal::cli {

// Docker accepts no other name for a swarm.
inline constexpr char kSwarmName[] = "default";
// Docker's defaults. Shoal's raft timers are fixed, and have the same ratio.
inline constexpr int kHeartbeatTick = 1;
inline constexpr int kElectionTick = 10;

// Returns the document of GET /swarm.
Value docker_swarm_document(const control::InspectClusterResponse& cluster);
// Returns Swarm.Cluster of /info, which is GET /swarm without the join tokens. The argument is the
// answer to rpc::kInspectCluster; with `local` set, that call never waits for other managers.
Value cluster_info_document(const control::InspectClusterResponse& cluster);
// Returns the TLSInfo of the swarm, and of each node that trusts only the current root CA.
Value tls_info_document(const control::InspectClusterResponse& cluster);

// Returns every setting of the cluster, for `shoal info`. Durations are written as the flags take
// them, such as "1h30m".
Value cluster_settings_document(const control::InspectClusterResponse& cluster,
                                const control::StatusResponse& status);

// Returns Docker's LocalNodeState, such as "active".
std::string membership_text(const control::StatusResponse& status);

}  // namespace shoal::cli
