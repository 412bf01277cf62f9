// The parts of the runtime's directory that have the layout of dockerd's /var/lib/docker. Log
// collectors and monitoring agents read them, and `docker info` reports ROOT as DockerRootDir.
//
//     ROOT/volumes/NAME/_data                       See volumes.h.
//     ROOT/containers/ID/                           The container's json-file logs.
//     ROOT/image/DRIVER/layerdb/mounts/ID/mount-id  The snapshot's key, which cAdvisor requires.
//     ROOT/binds/PATH                               Users' files: any other /var/lib/docker/PATH.
//
// They are real directories, because a link would lead out of a bind mount. A container's ROOT/ID
// is created before them and removed after them, so leftovers.h finds them through it.
//
// Thread rule: any thread. The calls block.
#pragma once

#include <string>

#include "base/types/result.h"

namespace shoal::worker {

inline std::string docker_container_directory(const std::string& root, const std::string& id) {
  return root + "/containers/" + id;
}

// Creates the directories that exist on every Docker host, even without a container or a volume.
Status make_docker_directories(const std::string& root);

// Creates whichever of the container's entries are missing.
Status make_docker_entries(const std::string& root, const std::string& id);

// Removes the container's entries, and then ROOT/ID.
Status remove_container_directories(const std::string& root, const std::string& id);

}  // namespace shoal::worker
