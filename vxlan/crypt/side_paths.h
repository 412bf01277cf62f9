// SidePaths carries the datagrams that do not use the lanes' own sockets. All lanes send through
// it, and the first lane receives from it.
#pragma once

#include "base/runtime/system_ports.h"
#include "vxlan/crypt/side_sockets.h"
#include "vxlan/crypt/tcp_streams.h"

namespace shoal::vxlan {

struct SidePaths final : Diversion {
  Outcome divert(const SocketAddress& to, ByteView records, size_t each) override {
    bool sent = false;
    if (const HostPort address = to.host_port(); is_stream_address(address)) {
      sent = streams.send(address, {records, each}, false, SystemClock().now());
    } else if (const std::optional<Ip> local = sockets.local_for(to)) {
      sent = sockets.send(*local, to, {records, each});
    } else {
      return Outcome::kNotDiverted;
    }
    return sent ? Outcome::kSent : Outcome::kDropped;
  }

  TcpStreams streams;
  SideSockets sockets;
};

}  // namespace shoal::vxlan
