// BuildCacheUse is one build's access to the part of the build cache that buildah does not manage.
//
//     DIRECTORY/KEY.generation   changes with each --no-cache build that concerns KEY
//     DIRECTORY/KEY/data/        the files of a cache mount
//
// A build locks its cache mounts until it ends. It never waits for a lock, and uses an empty cache
// of its own instead.
//
// Thread rule: one thread that may block, inside Buildah::with_store().
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "base/runtime/unique_fd.h"
#include "worker/runtime/builds/build_plan.h"

namespace shoal::worker {

class BuildCacheUse {
 public:
  // `new_generation` is unique for a --no-cache build, and otherwise empty.
  BuildCacheUse(std::string directory, std::string new_generation)
      : directory_(std::move(directory)), new_generation_(std::move(new_generation)) {}

  // See BuildInputs::generation.
  Result<std::string> generation(const std::string& key) const;
  // Writes `work`/mounts, as build_runtime.h describes it.
  Status provide_mounts(const std::vector<RunMount>& mounts, const BuildInputs& inputs,
                        const std::string& work);

 private:
  Result<bool> try_lock(const std::string& cache, bool exclusive);

  const std::string directory_;
  const std::string new_generation_;
  std::vector<UniqueFd> locks_;
};

}  // namespace shoal::worker
