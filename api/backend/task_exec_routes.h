// The routes of `shoal service exec`: on the manager that the client asks, and on the task's node.
// They also serve the commands with `--node`.
#pragma once

#include <functional>

#include "api/backend/routes.h"
#include "base/types/time.h"
#include "worker/tasks/streamed_channel.h"

namespace shoal::api {

// Runs a job after a delay, on any thread. It returns false if the daemon is stopping.
using RunLater = std::function<bool(Duration, std::function<void()>)>;

// `backend`, `cluster` and `runtime` must outlive `routes`.
void add_task_output_route(Routes& routes, rpc::Handler& cluster, RunLater later);
void add_task_exec_routes(Routes& routes, rpc::Handler& backend, rpc::Handler& cluster,
                          worker::Containers& runtime, const worker::ExecStreamPorts& streams);

}  // namespace shoal::api
