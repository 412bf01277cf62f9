// Reads Swarm's secrets, which its API never returns.
//
// A temporary service of the Swarm mounts them on one node, where they are in a tmpfs. Its image is
// the `shoal` program, which is linked statically, so no registry is needed. The secrets are read
// through /proc, and pass through memory only.
#pragma once

#include <string>
#include <vector>

#include "cli/migrate/engine.h"

namespace shoal::cli::migrate {

inline constexpr char kReaderService[] = "shoal-migrate-secrets";
// Marks the temporary services and the image, so that a later run can remove what a killed one
// left.
inline constexpr char kTemporaryLabel[] = "temporary-for-shoal-migrate";

// Returns the spec of the service. It mounts each secret under its ID.
Value reader_spec(const std::string& image, const std::string& node,
                  const std::vector<const Value*>& secrets);

// These run on the service's node.
Result<std::string> import_reader_image(Engine& docker);
// Waits for the service's task, and returns the secret in base64.
Result<std::string> read_mounted_secret(Engine& docker, const std::string& id);
// Waits until the removed service's container is gone, and removes the image.
Status remove_reader_images(Engine& docker);

}  // namespace shoal::cli::migrate
