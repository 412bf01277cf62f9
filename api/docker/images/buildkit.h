// Answers the two routes of BuildKit, which Shoal does not have.
#pragma once

#include "api/docker/exchange.h"

namespace shoal::api::docker {

// dockerode opens a session before a build with version=2. The session stays open and unused.
Status hold_buildkit_session(Exchange& exchange);

// If POST /grpc fails, buildx starts BuildKit in a container and leaves the image in its cache.
// `docker build` then succeeds, and `docker run` runs the old image. This accepts the connection
// instead, and fails each call with an error that says what to do. The route still fails for
// Compose, and for a build with --load, --push or --output, because these export the result.
Status refuse_buildkit_calls(Exchange& exchange);

}  // namespace shoal::api::docker
