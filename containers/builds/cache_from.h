// Plans a build in which images of --cache-from supply steps.
//
// buildah needs an image for each cached step. Such an image is a base image or another such image
// plus one step, and has the same settings. It has no key step (build_plan.h), so the stage's first
// key follows these steps, and restores the labels. A step with a key of its own, and all steps
// after it, never come from an image.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "containers/builds/build_plan.h"

namespace shoal::worker {

// For keys of BuildInputs::images, the number of consecutive steps that have such an image.
using CachedSteps = std::map<std::string, size_t>;

Result<BuildPlan> plan_build(std::string_view dockerfile, const BuildInputs& inputs,
                             const CachedSteps& cached_steps);

}  // namespace shoal::worker
