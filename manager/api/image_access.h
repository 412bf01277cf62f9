// Decides which images services need, and which a node may get from a manager
// (docs/protocol/images.md).
#pragma once

#include <string>
#include <vector>

#include "manager/store/store.h"
#include "model/needed_images.h"
#include "model/security/policy.h"

namespace shoal::manager {

// An earlier revision counts only while one of its tasks has not ended.
NeededImages needed_images(const Store& store);

// A manager may have every image, and a worker those of its own tasks that have not ended, and of
// the services that move to it. `keys` are as in model/needed_images.h. Without any, this only
// checks that the caller is a member.
Status admit_to_images(const Store& store, const Caller& caller,
                       const std::vector<std::string>& keys);

}  // namespace shoal::manager
