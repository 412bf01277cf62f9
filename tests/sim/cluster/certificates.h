// A simulated certificate is only its node, cluster and role. These calls stand for the CA, and
// make the changes in the store that come with its signature. They block the lifecycle thread.
#pragma once

#include <vector>

#include "tests/sim/cluster/daemon_context.h"

namespace shoal::cluster_sim {

inline constexpr char kManagerCertificate[] = "manager";
inline constexpr char kWorkerCertificate[] = "worker";

// With autolock, a manager also gets a worker's certificate. These two do not block.
node::Renewed issue_certificates(const manager::Cluster& cluster, manager::Role role);
void set_certificates(node::Identity& identity, const node::Renewed& issued);

// Completes `identity` as that of a new node. The role stands for the join token.
Status request_certificate(DaemonContext& context, const std::vector<HostPort>& remotes,
                           manager::Role role, node::Identity& identity);
Result<node::Renewed> renew_certificate(DaemonContext& context,
                                        const std::vector<HostPort>& managers);
// The simulated operator never gives a wrong key.
Result<node::Renewed> unlock_certificate(DaemonContext& context,
                                         const std::vector<HostPort>& managers);

}  // namespace shoal::cluster_sim
