// Adds mounts that are given as text, and keeps the text of their options for `inspect`. Each
// function returns kInvalidArgument for text that it cannot parse.
#pragma once

#include <string>

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal::api {

// `text` is [SOURCE:]TARGET[:OPTION,...].
Status add_volume_mount(const std::string& text, containers::ContainerSpec& spec);
Status add_tmpfs_mount(const std::string& target, const std::string& options,
                       containers::ContainerSpec& spec);

}  // namespace shoal::api
