// Points to the right command when a container command was given a service's name.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

// Returns a sentence, or "" if no missing container has the name of a service.
std::string service_hint(const Invocation& invocation);

}  // namespace shoal::cli
