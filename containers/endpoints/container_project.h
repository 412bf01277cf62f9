// Decides which stack or Compose project a container belongs to (model/container/project.h).
#pragma once

#include <map>
#include <string>

#include "containers/network/project_member.h"
#include "proto/containerd.pb.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// The record's labels include those of the image, so containerd stores the project separately.
void store_project(const std::string& project, containerd::Container& stored);
// For a container that an older release created, the project is derived from `spec`.
std::string stored_project(const containerd::Container& stored,
                           const containers::ContainerSpec& spec);

// Returns the endpoint options of model/container/compose_names.h, which only overlays take.
std::map<std::string, std::string> compose_options(const containers::ContainerSpec& spec);

ProjectMember project_member(const containers::Container& record, const std::string& project);

}  // namespace shoal::worker
