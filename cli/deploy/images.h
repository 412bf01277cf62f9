// Finds, pulls and pins the images of a project on this node.
//
// An image from a registry is pinned by its digest there. Any other image is pinned by its ID, and
// the other nodes get it from a manager.
#pragma once

#include <functional>
#include <string>

#include "cli/client/client.h"
#include "cli/deploy/plan/facts.h"

namespace shoal::cli::deploy {

// Sets `facts.images` and `facts.image_changes` from the images that are here, and asks no
// registry. A deployed server with data keeps its image if this node may only have an outdated one.
Status inspect_images(Client& client, const Project& project, Facts& facts);

// Pulls what is missing or due, and sets `facts.images`. The builds must have ended. `announce`
// receives the name of each image before its pull.
Status pull_images(Client& client, const Project& project, Facts& facts,
                   const std::function<void(const std::string&)>& announce);

// Tells the daemon which images buildx has built for these services, so that it removes old ones.
void report_built_images(Client& client, const Project& project,
                         const std::vector<std::string>& keys);

}  // namespace shoal::cli::deploy
