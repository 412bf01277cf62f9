// Plans a build in which images of --cache-from supply steps.
//
// Such an image is a base image plus one step, and has the same settings. It has no key step
// (build_plan.h), so the stage's first key follows its first step, and restores the labels. A first
// step with a key of its own never comes from the image.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "worker/runtime/builds/build_plan.h"

namespace shoal::worker {

// `cached_bases` are the keys of `inputs.images` for which buildah's store has such an image.
Result<BuildPlan> plan_build(std::string_view dockerfile, const BuildInputs& inputs,
                             const std::set<std::string>& cached_bases);

}  // namespace shoal::worker
