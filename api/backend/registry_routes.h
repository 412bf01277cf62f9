// The backend's own calls to registries: checking a login, and resolving a service's image. They
// block, so they run on the runtime's thread pool.
#pragma once

#include "api/backend/service_routes.h"

namespace shoal::api {

// `runtime` must outlive `routes`.
void add_registry_routes(Routes& routes, worker::Containers& runtime);

// Implements ServiceImagePorts::resolve.
void resolve_service_image(worker::Containers& runtime, const std::string& image,
                           const ServiceImagePorts::Credentials& credentials, Duration timeout,
                           const std::function<void(Result<ImagePin>)>& done);

}  // namespace shoal::api
