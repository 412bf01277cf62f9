// FileAccess opens a container's files for a copy (container_files.h), and measures the disk space
// of containers as containerd's snapshotter counts it.
//
// Thread rule: any thread that holds no turn. The calls block.
#pragma once

#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "containers/containerd/containerd.h"
#include "containers/engine/container_host.h"
#include "containers/table/container_table.h"

namespace shoal::worker {

struct ContainerMounts;
class ContainerFiles;

class FileAccess {
 public:
  FileAccess(const RuntimePlaces& places, Containerd& client, ContainerTable& table,
             ContainerHost& host, ContainerVolumes& volumes, std::stop_token stopping)
      : places_(places),
        containerd_(client),
        table_(table),
        host_(host),
        volumes_(volumes),
        stopping_(std::move(stopping)) {}

  // Without `with_mounts`, the result can only list the container's changes.
  Result<std::unique_ptr<ContainerFiles>> open(const std::string& reference, bool with_mounts);
  Result<containers::MeasureResponse> measure(const containers::MeasureRequest& request);

 private:
  Result<ContainerMounts> mount_stopped(const ContainerPtr& of,
                                        const std::vector<containerd::Mount>& rootfs);

  const RuntimePlaces& places_;
  Containerd& containerd_;
  ContainerTable& table_;
  ContainerHost& host_;
  ContainerVolumes& volumes_;
  const std::stop_token stopping_;
};

}  // namespace shoal::worker
