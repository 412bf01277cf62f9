// `shoald --cleanup` stops Shoal's containers and removes Shoal's objects from the kernel.
//
// It gives each reconciler an empty desired state, so it removes the objects that carry Shoal's
// marks and no others. It only reads the stored state, to find the attached namespaces. The next
// start therefore behaves as after a reboot.
#pragma once

#include "base/types/result.h"
#include "node/paths.h"

namespace shoal::node {

// Returns kConflict, and changes nothing, while a daemon runs. After any other error it continues,
// logs the error, and fails at the end. It blocks, and can be repeated.
Status clean_up(const Paths& paths);

}  // namespace shoal::node
