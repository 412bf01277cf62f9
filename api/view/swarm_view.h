// The documents of the swarm, of its networks and of volumes that other routes embed.
#pragma once

#include "api/docker/json_input.h"
#include "proto/containers.pb.h"
#include "proto/control.pb.h"

namespace shoal::api::docker {

// Docker accepts no other name for a swarm.
inline constexpr char kSwarmName[] = "default";
// Docker's defaults. Shoal's raft timers are fixed, and have the same ratio.
inline constexpr int kHeartbeatTick = 1;
inline constexpr int kElectionTick = 10;

// Returns the ID, Version, CreatedAt and UpdatedAt with which every swarm object begins.
Value swarm_object(const std::string& id, uint64_t version, int64_t created_at, int64_t updated_at);

// Returns Swarm.Cluster of /info, which is GET /swarm without the join tokens. The argument is the
// answer to rpc::kInspectCluster; with `local` set, that call never waits for other managers.
Value cluster_info_document(const control::InspectClusterResponse& cluster);
// Returns the TLSInfo of the swarm, and of each node that trusts only the current root CA.
Value tls_info_document(const control::InspectClusterResponse& cluster);

// Returns the driver options, with the VNI of an overlay network.
Value network_options(const common::Network& network);
// Returns the Network of a task's NetworksAttachments. Its shape is not that of GET /networks.
Value swarm_network_document(const common::Network& network);

// Returns the document of GET /volumes/NAME.
Value docker_volume_document(const containers::Volume& volume);

}  // namespace shoal::api::docker
