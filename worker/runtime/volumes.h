// Volumes: directories of this host that outlive the containers that have them, by name.
//
//     DIRECTORY/NAME/volume   what is known of it; without this there is no such volume
//     DIRECTORY/NAME/_data    its files
//     DIRECTORY/NAME/filling  all that an image has for it, on its way into _data
//
// Thread rule: any thread, one call at a time; beside others fill(), once for a volume.
#pragma once

#include <map>
#include <stop_token>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "model/spec/container_rules.h"
#include "proto/containerd.pb.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

class Volumes {
 public:
  static constexpr size_t kMost = 10'000;
  // The version of the record's format. It rises only when older daemons would misread a record.
  static constexpr uint32_t kVersion = 1;

  explicit Volumes(std::string directory) : directory_(std::move(directory)) {}

  // One that is there stays as it is. `name` was checked.
  Result<containers::Volume> make(const std::string& name,
                                  const std::map<std::string, std::string>& labels);
  // kNotFound; kDataLoss for a damaged record; kUnimplemented for a record of a later version.
  Result<containers::Volume> find(const std::string& name) const;
  std::vector<containers::Volume> list() const;  // by name
  Status remove(const std::string& name);
  // Of its files.
  std::string path_of(const std::string& name) const { return directory_ + "/" + name + "/_data"; }

  // Copies what a root file system that is not mounted has at `target` into a volume that is empty,
  // with owners and modes; one that has something stays as it is. Long for large directories.
  // When it fails or is cut short, the next call does it.
  Status fill(const std::string& name, const std::vector<containerd::Mount>& rootfs,
              const std::string& target, const std::stop_token& stop) const;

 private:
  const std::string directory_;
};

}  // namespace shoal::worker
