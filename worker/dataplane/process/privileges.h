// shoal-dataplane parses packets from the network, so it runs with as few privileges as possible.
#pragma once

#include "base/types/result.h"

namespace shoal::worker::dataplane {

// Changes to the user and group 65534, and drops all capabilities for good, except CAP_NET_ADMIN
// if `net_admin` is set. It also sets no_new_privs, and forbids core dumps and tracing. Call it
// before the process starts a thread, because capabilities belong to threads.
Status drop_privileges(bool net_admin);

}  // namespace shoal::worker::dataplane
