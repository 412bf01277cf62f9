// The routes that create and update services. They pin the image's tag to a registry's digest or to
// the ID of a manager's image, record the image's platforms, and then pass the request on to the
// managers (docs/guides/images.md).
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "api/backend/routes.h"
#include "model/services.h"

namespace shoal::api {

struct ImagePin {
  std::string digest;  // in the image's registry
  std::vector<std::string> platforms;
  std::string id{};  // instead of a digest, for a tag that a user has set on a manager
};

// Neither function may block. Each calls its last argument once, on any thread.
struct ServiceImagePorts {
  using Credentials = std::optional<manager::RegistryCredentials>;

  // Asks the managers, and then the registry of `image` for at most `timeout`. `earlier` is the pin
  // that the service has for this image.
  std::function<void(const std::string& image, const Credentials& credentials,
                     const ImagePin& earlier, Duration timeout,
                     std::function<void(Result<ImagePin>)> done)>
      resolve;
  // Reads the credentials that a service has for the registry of `image`.
  std::function<void(const manager::ServiceId& service, const std::string& image,
                     std::function<void(Credentials)> done)>
      stored_credentials;
};

// `cluster` answers control.Cluster and must outlive `routes`.
void add_service_routes(Routes& routes, rpc::Handler& cluster, const ServiceImagePorts& ports);

}  // namespace shoal::api
