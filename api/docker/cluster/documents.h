// The documents of the swarm and of its networks that other routes embed.
#pragma once

#include "api/docker/json_input.h"
#include "proto/control.pb.h"

namespace shoal::api::docker {

// Returns Swarm.Cluster of /info, which is GET /swarm without the join tokens. The argument is the
// answer to rpc::kInspectCluster; with `local` set, that call never waits for other managers.
Value cluster_info_document(const control::InspectClusterResponse& cluster);
// Returns the TLSInfo of the swarm, and of each node that trusts only the current root CA.
Value tls_info_document(const control::InspectClusterResponse& cluster);

// Returns the Network of a task's NetworksAttachments. Its shape is not that of GET /networks.
Value swarm_network_document(const common::Network& network);

}  // namespace shoal::api::docker
