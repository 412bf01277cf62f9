// Runs `shoal login` and `shoal logout`, and adds the stored logins to other commands' requests.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/registry_commands.h"
#include "proto/containers.pb.h"

namespace shoal::cli {

Status execute_registry_command(Client& client, const RegistryCommand& command, std::string& out);

// Returns the user's login for the registry of `image`, or empty credentials. A login that cannot
// be read causes a warning that begins with `action`, because the registry may need none.
containers::RegistryAuth stored_registry_login(const std::string& image, const std::string& action);
// Adds that login to the request, if there is one.
void add_registry_login(containers::PullImageRequest& request);

// Returns the user's login for the registry of `image`, for --with-registry-auth. If there is none,
// it prints a warning and returns nothing.
Result<std::optional<services::RegistryCredentials>> login_for_service(const std::string& image);

}  // namespace shoal::cli
