// `shoal vpn`. The device, its routes and the names stay while the command reconnects, so nothing
// that is meant for the overlay takes the default route.
#pragma once

#include "cli/commands/invocation.h"

namespace shoal::cli {

// Returns after SIGHUP, SIGINT or SIGTERM, or with an error that another attempt would not cure.
Status run_vpn(const Invocation& invocation, const VpnCommand& command);

}  // namespace shoal::cli
