// Finds the node of a container that a command did not find. An overlay knows the names of its
// containers, and a manager can ask all nodes for the others.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

// Returns a sentence, or "" if no other node is known to have the container `typed`.
std::string node_hint(const Invocation& invocation, const std::string& typed);
// Returns whether a node other than the client's is known to have a container of this name or ID.
bool is_on_other_node(const Client& client, const std::string& typed);

}  // namespace shoal::cli
