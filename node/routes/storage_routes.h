// Serves proto/agent_storage.proto: this node's part of `shoal service move`.
#pragma once

#include <string>

#include "api/backend/blocking_routes.h"
#include "base/runtime/node_streams.h"

namespace shoal::worker {
class Containers;
class ImageSupply;
}  // namespace shoal::worker

namespace shoal::node {

// The work runs on the crew of `runtime`, and ends when that stops. The references outlive
// `routes`.
void add_storage_routes(api::BlockingRoutes& routes, worker::Containers& runtime,
                        worker::ImageSupply& supply, NodeStreams& streams,
                        const std::string& fence_path);

}  // namespace shoal::node
