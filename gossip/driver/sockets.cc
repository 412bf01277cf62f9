#include "gossip/driver/sockets.h"

#include <netinet/in.h>

#include <boost/asio/ip/v6_only.hpp>

#include "gossip/driver/endpoint.h"

namespace shoal::gossip {
namespace {

Error bind_error(const boost::system::error_code& error, const HostPort& at) {
  if (error == boost::asio::error::address_in_use) {
    return already_exists("port " + std::to_string(at.port) + " is already in use on " +
                          at.ip.str() +
                          ": stop the process that listens on it, or choose another gossip port");
  }
  return unavailable("cannot listen on " + at.str() + ": " + error.message());
}

// If this fails, so does bind(), which is reported.
void allow_missing_address(int fd) {
  const int on = 1;
  setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &on, sizeof on);
}

}  // namespace

Result<Sockets> bind_sockets(boost::asio::io_context& context, const HostPort& at, bool early) {
  using boost::asio::ip::tcp;
  using boost::asio::ip::udp;
  Sockets sockets{udp::socket(context), tcp::acceptor(context)};
  boost::system::error_code error;
  const tcp::endpoint stream(to_address(at.ip), at.port);
  sockets.acceptor.open(stream.protocol(), error);
  if (error) return bind_error(error, at);
  sockets.acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!at.ip.is_v4()) {
    sockets.acceptor.set_option(boost::asio::ip::v6_only(!at.ip.is_unspecified()), error);
  }
  if (early) allow_missing_address(sockets.acceptor.native_handle());
  sockets.acceptor.bind(stream, error);
  if (!error) sockets.acceptor.listen(tcp::acceptor::max_listen_connections, error);
  if (error) return bind_error(error, at);
  const udp::endpoint datagram(to_address(at.ip), sockets.acceptor.local_endpoint().port());
  sockets.datagrams.open(datagram.protocol(), error);
  if (error) return bind_error(error, at);
  if (!at.ip.is_v4()) {
    sockets.datagrams.set_option(boost::asio::ip::v6_only(!at.ip.is_unspecified()), error);
  }
  if (early) allow_missing_address(sockets.datagrams.native_handle());
  sockets.datagrams.bind(datagram, error);
  if (error) return bind_error(error, at);
  sockets.datagrams.non_blocking(true, error);
  if (error) return bind_error(error, at);
  return sockets;
}

}  // namespace shoal::gossip
