// Brings images into one daemon of a host, from a registry or from the other daemon.
#pragma once

#include <string>

#include "cli/migrate/engine.h"

namespace shoal::cli::migrate {

// Does nothing if the daemon has the image.
Status pull_image(Engine& engine, const std::string& image, const std::string& registry_auth);

// Gives Shoal the image that Docker knows as `image`. An archive has no digest, so a pinned image
// gets the names of unpinned_image(). Another image of that name stays under a new tag. Returns
// {Found, Notes}, where Found is false if Docker lacks the image.
Result<Value> copy_image(Engine& docker, Engine& shoal, const std::string& image);

// Copies the image back if Docker has lost it. Returns whether Docker has it afterwards.
Result<bool> return_image(Engine& docker, Engine& shoal, const std::string& image);

// Returns Name, Id, Size and CopyName of each tagged image that Shoal lacks. A digest does not show
// that a registry has an image: the containerd image store gives one to every image.
Result<Value> missing_images(Engine& docker, Engine& shoal);
// Copies these while there is room. Returns {Copied: [NAME], Left: [NAME], Notes: [SENTENCE]}.
Result<Value> copy_missing_images(Engine& docker, Engine& shoal);

}  // namespace shoal::cli::migrate
