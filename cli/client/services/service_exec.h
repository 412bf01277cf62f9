// `shoal service exec`: this terminal or these pipes as the input and output of a command in a task
// on any node. The data travels through the daemon (agent_exec.proto). `shoal exec --node` does
// the same in any container.
#pragma once

#include "cli/client/client.h"
#include "proto/containers.pb.h"

namespace shoal::cli {

// `process.container` names a container of `node`, or else a service and its slot. Returns the
// command's exit code, or 0 if the command continues in the background. With `attach`, the
// command is the container's own process, and `process` only says which streams that has.
Result<int32_t> exec_through_leader(Client& client, const containers::ExecRequest& process,
                                    const std::string& node, bool attach = false);

}  // namespace shoal::cli
