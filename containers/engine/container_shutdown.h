// ContainerShutdown stops all containers from outside the daemon, for a cleanup or for a shutdown
// of the host.
//
// Thread rule: one thread. The calls block, and continue after errors.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "containers/table/container_record.h"
#include "containers/volumes/volumes.h"

namespace shoal::worker {

class ContainerShutdown {
 public:
  // `socket` is containerd's, and `directory` holds the containers' directories.
  ContainerShutdown(const std::string& socket, const std::string& directory)
      : directory_(directory),
        containerd_(socket, containerd_namespace_of(directory)),
        volumes_(directory + "/volumes", socket) {}

  // Stops all containers as a shutdown of the host does, and unmounts their volumes. The records
  // stay unchanged.
  std::vector<Error> shut_down();
  // Stops all containers for a shutdown of the host, while a daemon may be running in another
  // process. It saves the exits that no daemon saves.
  std::vector<Error> stop_with_host(const std::function<bool()>& daemon_runs);

 private:
  Status delete_stopped_task(const std::string& id, const std::vector<containers::Volume>& volumes);

  const std::string directory_;
  Containerd containerd_;
  Volumes volumes_;
};

}  // namespace shoal::worker
