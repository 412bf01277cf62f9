// A service can mount an anonymous volume by its name. A file in the volume's directory records
// that, for a prune that cannot ask the managers.
#pragma once

#include <filesystem>
#include <string>

#include "containers/volumes/volumes.h"

namespace shoal::worker {

inline std::string service_marker(const Volumes& volumes, const std::string& name) {
  return std::filesystem::path(volumes.path_of(name)).replace_filename("named-by-service");
}

}  // namespace shoal::worker
