// Validation of a container's mounts and of a volume's options. These checks depend on neither the
// host nor the image. Each returns kInvalidArgument with the value that is wrong.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal {

// The options of a local volume, as in Docker: "type", "device" and "o" are given to mount(2).
using VolumeOptions = std::map<std::string, std::string>;

// Returns `path` as an absolute path without ".", ".." and repeated or trailing slashes.
std::string clean_path(std::string_view path);

// Returns true for "private", "shared" and "slave", with or without a leading "r".
bool is_propagation(std::string_view mode);

// Returns false for "local", and for the empty name, which leaves the choice to the node.
bool names_volume_plugin(std::string_view driver);

Status check_volume_driver(const std::string& driver);
// Only for local volumes. A plugin checks its own options.
Status check_volume_options(const VolumeOptions& options);
Status check_mounts(const containers::ContainerSpec& spec);

}  // namespace shoal
