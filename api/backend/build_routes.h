// The routes that build and commit images, and that prune the build cache.
#pragma once

#include <memory>

#include "api/backend/routes.h"
#include "worker/runtime/builds/buildah.h"

namespace shoal::api {

// Returns the build cache that the routes use.
std::shared_ptr<worker::Buildah> add_build_routes(Routes& routes, worker::Containers& runtime);

}  // namespace shoal::api
