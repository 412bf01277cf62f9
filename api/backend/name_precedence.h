// A full name wins over the beginning of another object's ID. Each table applies that rule by
// itself. These functions apply it between this host's tables and the cluster's, of which this node
// has only a partial and slightly older copy.
//
// Thread rule: strand. Callbacks run there too.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "api/backend/parts.h"
#include "base/runtime/strand.h"
#include "proto/rpc/call.h"

namespace shoal::api {

// Receives true if the reference is a name in the cluster, so that this host's match is not meant.
using NamedInCluster = std::function<void(const Result<bool>&)>;

// These ask the leader only on a manager, and only if this host matches by the prefix of an ID.
// Otherwise `done` runs immediately. Without a leader, a prefix needs 12 characters.
void find_endpoint_name(Strand& strand, const Parts& parts, const std::string& network,
                        const std::string& endpoint, const NamedInCluster& done);
void find_name_of_call(Strand& strand, const Parts& parts, const rpc::Call& call,
                       const NamedInCluster& done);

// If this node takes the name of a new overlay for the prefix of an ID, the answer to the creation
// waits until the overlay has arrived here. Any other call is left alone.
void answer_when_name_resolves(Strand& strand, const Parts& parts,
                               const std::shared_ptr<rpc::Call>& call);

// Refuses a name that both a network of this host and a network of the cluster have.
Status check_unambiguous_network(const Parts& parts, const std::string& reference);

// Refuses a service that names a network of this host which the managers would take for a prefix.
Status check_service_networks(const Parts& parts, const rpc::Call& call);

}  // namespace shoal::api
