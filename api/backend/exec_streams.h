// The client's manager holds one stream to the node for each command, connection and long answer of
// agent_exec.proto (docs/protocol/streams.md). The client's Write steps go into that stream, and
// FollowTaskExec reads from it. The other steps go through the leader, which authorizes them and
// emits the events.
#pragma once

#include "api/backend/routes.h"
#include "worker/tasks/streamed_channel.h"

namespace shoal::api {

// The existing route of FollowTaskExec keeps serving the nodes that open no stream. `cluster` must
// outlive `routes`.
void add_exec_stream_routes(Routes& routes, rpc::Handler& cluster,
                            const worker::ExecStreamPorts& ports);

}  // namespace shoal::api
