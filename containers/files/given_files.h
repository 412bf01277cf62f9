// Given files: the secrets and configs of a container, in memory alone and seen by nobody else.
//
// They lie in a tmpfs that has no place in the host's file system: it is mounted by a thread in a
// namespace of mounts that ends with it, and each file of it is then put over its place in the
// container, read-only. So nothing is to be removed when the container is gone, whoever ends it,
// and they stay while this daemon restarts.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/types/result.h"

namespace shoal::worker {

struct GivenFile {
  std::string target;  // a file that is there in the container, absolute
  std::shared_ptr<const std::string> data;
  uint32_t uid = 0;
  uint32_t gid = 0;
  uint32_t mode = 0444;
};

// `pid`: a process of the container, which does not run its program yet. Blocks. Needs Linux 5.2.
Status give_files(uint32_t pid, const std::vector<GivenFile>& files);

}  // namespace shoal::worker
