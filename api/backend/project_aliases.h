// Tells the plugin for dockerd how to put a container's endpoints into its Compose project.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "model/container/project.h"

namespace shoal::api {

// Returns the aliases to add in UpdateExternal. `labels` include those of the container's image.
inline std::vector<std::string> project_aliases(const std::map<std::string, std::string>& labels) {
  const std::string project = project_of_merged(labels);
  if (project.empty()) return {};
  return {project_tag(project)};
}

}  // namespace shoal::api
