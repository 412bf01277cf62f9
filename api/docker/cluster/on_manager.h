// The errors that all swarm routes share.
#pragma once

#include "api/docker/router.h"

namespace shoal::api::docker {

// Returns kUnavailable, which is a 503, with Docker's wording unless this node is an unlocked
// manager. It costs a status call.
Status require_manager(Exchange& exchange);

// Wraps the handler of a route that only managers serve. If the handler fails before it responds,
// the backend's "no cluster", "worker" and "locked" errors become those of require_manager(), and
// "update out of sequence" becomes a 500, as in Docker. A request that succeeds costs nothing more.
//
//   router.add("GET", "/services", on_manager(list_services));
Handler on_manager(Handler handler);

// Reads the query's `version`, which every update of a swarm object must have.
Result<uint64_t> version_in_query(const Exchange& exchange, std::string_view noun);
// The error for an update that was made from another version of the object.
Error out_of_sequence(std::string_view noun);

// Returns whether the spec of a node or of the cluster is still that of the version `read`.
template <typename Object>
bool has_spec_of(const Object& object, uint64_t read) {
  return object.spec_version() <= read && read <= object.version();
}

// Repeats `update` a few times while it is out of sequence. Shoal may change an object's status
// between the check of its version and the commit.
Status repeat_if_overtaken(const std::function<Status()>& update);

}  // namespace shoal::api::docker
