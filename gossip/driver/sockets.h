// Gossip's transport in the daemon: a UDP and a TCP socket on one port.
#pragma once

#include <functional>
#include <memory>

#include "base/runtime/strand.h"
#include "base/runtime/unique_fd.h"
#include "gossip/driver/transport.h"

namespace shoal::gossip {

// Another protocol on the TCP port. Gossip's connections begin with the byte 0.
struct TcpGuest {
  uint8_t first_byte = 0;
  std::function<void(UniqueFd)> take;  // It runs on the strand. If it is empty, there is no guest.
};

// With `early`, the host need not have the address yet. Port 0 takes a free port.
Result<std::unique_ptr<Transport>> open_sockets(Strand& strand, Clock& clock, const TcpGuest& guest,
                                                const HostPort& at, bool early);

}  // namespace shoal::gossip
