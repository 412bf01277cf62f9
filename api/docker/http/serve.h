// Serves the requests of one connection: it reads each head, runs the route's handler, and turns
// the handler's error into a response.
#pragma once

#include "api/docker/router.h"
#include "base/runtime/unique_fd.h"

namespace shoal::api::docker {

struct ServerContext;

// Blocks until the connection ends or the daemon stops.
void serve_connection(const ServerContext& server, const Router& router, UniqueFd socket);

// Answers 503 without reading the request and without blocking.
void refuse_connection(const UniqueFd& socket);

}  // namespace shoal::api::docker
