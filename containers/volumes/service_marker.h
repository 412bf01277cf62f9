// A service can mount an anonymous volume by its name. A file in the volume's directory records
// that, for a prune that cannot ask the managers, and for the removal of the volume's container.
#pragma once

#include <filesystem>
#include <string>

#include "containers/volumes/volumes.h"

namespace shoal::worker {

inline std::string service_marker(const Volumes& volumes, const std::string& name) {
  return std::filesystem::path(volumes.path_of(name)).replace_filename("named-by-service");
}

inline bool is_named_by_service(const Volumes& volumes, const std::string& name) {
  std::error_code error;
  return std::filesystem::exists(service_marker(volumes, name), error);
}

}  // namespace shoal::worker
