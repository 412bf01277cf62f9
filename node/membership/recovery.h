// Starts a new generation of a cluster, with this node as its only manager.
// `init --force-new-cluster` starts from this manager's state, and `restore` from a backup. Both
// also work on a manager that has lost its state, which keeps its identity and its tasks.
//
// Thread rule: lifecycle thread.
#pragma once

#include "node/membership/member.h"

namespace shoal::node::membership {

struct RecoveryOptions {
  std::string advertise;      // It is empty if the node keeps its address.
  bool has_settings = false;  // The request has options that only a new node can take.
};

struct Restored {
  Identity identity;
  bool in_place = false;  // The node was already a manager of this cluster.
  bool locked = false;    // The cluster has autolock.
};

// Returns the addresses of the manager whose ports a restore on a new node keeps. That is a former
// manager with one of the host's `own` addresses, because the workers dial it, or else the first.
std::optional<manager::NodeAddresses> former_manager(const std::vector<manager::Object>& objects,
                                                     const std::vector<Ip>& own);

Result<Identity> force_new_cluster(Member& member, const RecoveryOptions& options);

// Refuses while the backup's cluster has a leader. `plan_node` is called only on a host that is in
// no cluster.
Result<Restored> restore(
    Member& member, const RecoveryOptions& options, const Plan<Snapshot>& read_backup,
    const std::function<Result<Founding>(const manager::Cluster&, Snapshot)>& plan_node);

}  // namespace shoal::node::membership
