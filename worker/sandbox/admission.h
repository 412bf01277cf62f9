// These pure rules decide whether an attach may join the other endpoints of its namespace. They
// are the same for every driver.
#pragma once

#include <optional>

#include "worker/sandbox/attach_request.h"
#include "worker/sandbox/resolvers.h"

namespace shoal::worker {

// `network` is null while it is unknown. `members` are the plumbed endpoints of the namespace.
// The result is empty if a new endpoint may
// join them, and holds the existing endpoint if the request repeats an earlier attach.
// Fails with kAlreadyExists if the namespace is on that network with other options, and with
// kConflict if the namespace would be on "none" and on another network. Other runtimes may give a
// namespace several interfaces on one network.
Result<std::optional<Attached>> admit(const AttachRequest& request, const manager::Network* network,
                                      const std::vector<SandboxResolvers::Member>& members);

}  // namespace shoal::worker
