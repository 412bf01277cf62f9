// The backend's own calls to registries: checking a login, and resolving a service's image. They
// block, so they run on the runtime's thread pool.
#pragma once

#include "api/backend/service_routes.h"
#include "proto/image_supply.pb.h"
#include "proto/images.pb.h"

namespace shoal::api {

// `runtime` must outlive `routes`.
void add_registry_routes(Routes& routes, worker::Containers& runtime);

// Implements ServiceImagePorts::resolve.
void resolve_service_image(worker::Containers& runtime, worker::ImageSupply& supply,
                           const std::string& image,
                           const ServiceImagePorts::Credentials& credentials,
                           const ImagePin& earlier, Duration timeout,
                           const std::function<void(Result<ImagePin>)>& done);

// Returns the platform of a manager's image, if it names one. Docker's client drops the variant, so
// this does too: the same image then gives the same spec through both APIs.
std::optional<images::ResolvedImage::Platform> platform_to_pin(const supply::Offer& offer);

}  // namespace shoal::api
