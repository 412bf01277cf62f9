// Brings images into shoald on one host, from a registry or from dockerd.
#pragma once

#include <string>

#include "cli/migrate/engine.h"

namespace shoal::cli::migrate {

// Does nothing if Shoal has the image.
Status pull_image(Engine& shoal, const std::string& image, const std::string& registry_auth);

// Gives Shoal the image that Docker knows as `image`, and returns false if Docker lacks it. An
// archive has no digest, so a pinned image gets the names of unpinned_image().
Result<bool> copy_image(Engine& docker, Engine& shoal, const std::string& image);

// Copies the tagged images that came from no registry and that Shoal lacks. Returns {Copied:
// [NAME], Left: [NAME]}. Those that are left have a digest, so a registry may have them.
Result<Value> copy_local_images(Engine& docker, Engine& shoal);

}  // namespace shoal::cli::migrate
