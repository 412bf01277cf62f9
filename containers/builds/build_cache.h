// BuildCacheUse is one build's access to the part of the build cache that buildah does not manage.
//
//     DIRECTORY/KEY.generation   changes with each --no-cache build that concerns KEY
//     DIRECTORY/KEY/data-N/      one instance of a cache mount's files
//     DIRECTORY/KEY/claims/      a link for each step that uses an instance
//
// As in BuildKit, a step claims an instance only while it runs. No process of the runtime lasts as
// long as the step, so a claim is a link to a file in the step's directory, and ends with that.
//
// Thread rule: one thread that may block, inside Buildah::with_store().
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "base/types/time.h"
#include "containers/builds/build_plan.h"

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
  const std::string directory_;
  const std::string new_generation_;
};

// Returns the path of an instance of `cache`, which the caller creates if it is missing. The claim
// lasts until the directory `step` is removed. A step claims each cache once, in sorted order.
//
// Shared mounts join the instance that other shared mounts use. Otherwise, a mount takes an idle
// instance. If all are in use, a locked mount waits for at most `timeout`, and others add one.
Result<std::string> claim_cache_mount(const std::string& cache, CacheSharing sharing,
                                      const std::string& step, Duration timeout);

}  // namespace shoal::worker
