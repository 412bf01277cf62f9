// `shoald --close-kept-ports` closes the published ports that the upgrade kept open against the
// host's firewall (worker/kernel/port_filter.h).
#pragma once

#include "base/types/result.h"
#include "node/paths.h"

namespace shoal::node {

// Returns when the running daemon has closed them. A stopped daemon closes them at its next start.
Status close_kept_ports(const Paths& paths);

}  // namespace shoal::node
