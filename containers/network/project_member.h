// What the container runtime tells the sandboxes about a container that belongs to a project
// (model/container/project.h). Each report replaces the previous one for that container.
#pragma once

#include <map>
#include <string>
#include <vector>

namespace shoal::worker {

struct ProjectMember {
  std::string container;  // its ID
  std::string project;
  std::vector<std::string> endpoints;  // the IDs of its current endpoints
  // The names that it has while it runs, by the name or ID of each network. They are reserved for
  // the project while it is stopped. The map is empty for a task and for a removed container.
  std::map<std::string, std::vector<std::string>> names;
};

}  // namespace shoal::worker
