// Values in a daemon.json that dockerd starts with, but that shoald.toml would refuse. Pure.
#pragma once

#include "base/types/result.h"
#include "node/config/config.h"
#include "node/config/document.h"

namespace shoal::node {

// Rewrites or removes such values in `root`, and adds a warning to `out` for each one that loses
// its effect. Moves the address pools to `out`. Leaves values that dockerd refuses too for the
// caller to refuse. The file's default for encrypting overlays is refused, because encryption fails
// closed.
Status adapt_docker_values(Table& root, Config& out);

}  // namespace shoal::node
