// Validates the options of init, restore and join, and prepares the node's identity from them. A
// plan changes nothing on this host.
//
// Thread rule: lifecycle thread.
#pragma once

#include "node/context.h"
#include "proto/control.pb.h"

namespace shoal::node {

// Also fills in `init`.
Result<Identity> plan_init(const Context& c, const control::InitRequest& request,
                           manager::InitCluster& init);
// Also fills in `restoration.self`.
Result<Identity> plan_restore(const Context& c, const control::InitRequest& settings,
                              const manager::Cluster& cluster, manager::Restoration& restoration);
// `request` must outlive the result.
Result<membership::Joining> plan_join(const Context& c, const control::JoinRequest& request);
// Returns the manager that the request names, if it and the token belong to this node's cluster.
Result<HostPort> plan_rejoin(const Context& c, const control::JoinRequest& request);

}  // namespace shoal::node
