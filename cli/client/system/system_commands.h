// Runs `info`, `version`, `port` and `image inspect`.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/invocation.h"
#include "proto/containers.pb.h"

namespace shoal::cli {

Status execute_system_command(Client& client, const Output& output, const SystemCommand& command,
                              std::string& out);

// Returns the output of `port`. `only` is PORT[/PROTOCOL], or empty for all ports. Returns
// kNotFound if the container does not publish that port.
Result<std::string> published_ports_text(const containers::Container& container,
                                         const std::string& only);

}  // namespace shoal::cli
