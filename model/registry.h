// The registry of an image, the credentials that a service keeps for it, and pinned image names.
//
// Applying a raft command depends on these functions, so their results must never change.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "model/services.h"

namespace shoal::manager {

inline constexpr std::string_view kDockerHub = "docker.io";

// Returns "HOST[:PORT]" in lower case for a server as people and Docker's config.json spell it,
// such as "https://index.docker.io/v1/". An empty server is Docker Hub.
std::string server_registry(std::string_view server);
// Returns the registry that `image` is pulled from, in the same form.
std::string image_registry(std::string_view image);

// Returns "image@digest". An image that names a digest itself, or has none, stays as it is.
std::string pinned_image(const std::string& image, const std::string& digest);
// Returns the reference by which nodes find a task's image: its ID if it is pinned to one.
std::string image_to_run(const TaskSpec& task);

// Returns the credentials that `service` has for the registry of `image`.
std::optional<RegistryCredentials> credentials_for(const Service& service, std::string_view image);
// Stores `added` in place of older credentials for its registry, and drops the credentials that
// neither a task nor a rollback of the service can need.
void update_credentials(Service& service, const std::optional<RegistryCredentials>& added);

}  // namespace shoal::manager
