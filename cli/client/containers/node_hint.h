// Names the node of a container that a command did not find, if an overlay knows its name.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

// Returns a sentence, or "" if no other node is known to have the container `typed`.
std::string node_hint(Client client, const Invocation& invocation, const std::string& typed);

}  // namespace shoal::cli
