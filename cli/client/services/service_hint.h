// Points to the right command when a container command was given the name of a service,
// or of a container on another node.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

// Returns a sentence, or "" if no missing container has such a name.
std::string service_hint(const Invocation& invocation);

}  // namespace shoal::cli
