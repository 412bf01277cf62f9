// Opens gossip's UDP and TCP sockets on one port.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ip/udp.hpp>

#include "base/types/ip.h"
#include "base/types/result.h"

namespace shoal::gossip {

struct Sockets {
  boost::asio::ip::udp::socket datagrams;
  boost::asio::ip::tcp::acceptor acceptor;
};

// With `early`, the host need not have the address yet.
Result<Sockets> bind_sockets(boost::asio::io_context& context, const HostPort& at,
                             bool early = false);

}  // namespace shoal::gossip
