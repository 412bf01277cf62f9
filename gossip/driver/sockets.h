// Gossip's transport in the daemon: a UDP and a TCP socket on one port.
#pragma once

#include <memory>

#include "base/runtime/strand.h"
#include "gossip/driver/transport.h"

namespace shoal::gossip {

// With `early`, the host need not have the address yet. Port 0 takes a free port.
Result<std::unique_ptr<Transport>> open_sockets(Strand& strand, Clock& clock, const HostPort& at,
                                                bool early);

}  // namespace shoal::gossip
