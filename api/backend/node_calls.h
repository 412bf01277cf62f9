// Makes the calls that a manager's client sends to this node with `--node`, such as that of `stop`.
#pragma once

#include <memory>

#include "api/backend/query_output.h"
#include "proto/agent_exec.pb.h"

namespace shoal::api {

// Takes a Start with CONTAINER_QUERY_CALL, and does not block. It refuses a method that no command
// on a container needs.
Result<std::shared_ptr<QueryOutput>> begin_node_call(rpc::Handler& backend,
                                                     const agent::TaskExecRequest::Start& start);

}  // namespace shoal::api
