// Finds the settings of a container that Shoal accepts and does not apply, although Docker would.
// Each becomes the health warning `setting-ignored`, because many clients do not show the warnings
// of a response.
#pragma once

#include <string>
#include <vector>

#include "proto/containers.pb.h"

namespace shoal::settings {

// Returns phrases such as "HostConfig.BlkioWeight". With version 2 of cgroups, Docker discards some
// settings too.
std::vector<std::string> ignored_settings(const containers::ContainerSpec& spec, bool cgroup_v2);

// A service that 0.2.0 stored may have log options that are not valid for its driver.
bool has_valid_log_settings(const containers::ContainerSpec& spec);

}  // namespace shoal::settings
