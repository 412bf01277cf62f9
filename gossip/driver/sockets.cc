#include "gossip/driver/sockets.h"

#include <netinet/in.h>

#include <boost/asio/ip/v6_only.hpp>

#include "base/types/lifetime.h"
#include "gossip/driver/datagrams.h"
#include "gossip/driver/endpoint.h"
#include "gossip/driver/streams.h"

namespace shoal::gossip {
namespace {

// A port that is free for TCP may be taken for UDP, so several are tried.
constexpr int kPortTries = 16;

struct Sockets {
  boost::asio::ip::udp::socket datagrams;
  boost::asio::ip::tcp::acceptor acceptor;
};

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

class SocketTransport final : public Transport {
 public:
  SocketTransport(Strand& strand, Clock& clock, Sockets sockets, Family family,
                  const TcpGuest& guest)
      : strand_(strand),
        port_(sockets.acceptor.local_endpoint().port()),
        datagrams_(std::move(sockets.datagrams), family),
        streams_(
            strand, clock, std::move(sockets.acceptor),
            {[this](PacketKind kind, ByteView head) { return hooks_.check_header(kind, head); },
             [this](std::span<uint8_t> question) { return hooks_.answer(question); },
             [this](DropReason reason) { hooks_.drop(reason); }},
            guest) {}

  void start(Hooks hooks) override {
    hooks_ = std::move(hooks);
    streams_.start();
  }
  uint16_t port() const override { return port_; }
  Status rebind(const HostPort& at) override {
    Sockets sockets = SHOAL_TRY(bind_sockets(strand_.context(), at, false));
    port_ = sockets.acceptor.local_endpoint().port();
    datagrams_.rebind(std::move(sockets.datagrams));
    streams_.rebind(std::move(sockets.acceptor));
    return ok_status();
  }
  void close() override {
    lifetime_.end();
    datagrams_.close();
    streams_.close();
  }

  void wait(std::function<void()> ready) override {
    datagrams_.socket().async_wait(
        boost::asio::ip::udp::socket::wait_read,
        lifetime_.guard([ready = std::move(ready)](const boost::system::error_code& error) {
          if (!error) ready();
        }));
  }
  std::span<const Received> receive() override { return datagrams_.receive(); }
  std::span<uint8_t> next() override { return datagrams_.next(); }
  void add(const HostPort& to, size_t size) override { datagrams_.add(to, size); }
  void flush() override { datagrams_.flush(); }
  const Sent& sent() const override { return datagrams_.sent(); }
  bool take_too_large() override { return datagrams_.take_too_large(); }

  void ask(const HostPort& to, Bytes sealed, Finish finish) override {
    streams_.ask(to, std::move(sealed), std::move(finish));
  }
  void probe(const HostPort& to, Bytes sealed, Duration timeout, FinishProbe finish) override {
    streams_.probe(to, std::move(sealed), timeout, std::move(finish));
  }

 private:
  Strand& strand_;
  uint16_t port_;
  Hooks hooks_;
  Datagrams datagrams_;
  Streams streams_;
  Lifetime lifetime_;
};

}  // namespace

Result<std::unique_ptr<Transport>> open_sockets(Strand& strand, Clock& clock, const TcpGuest& guest,
                                                const HostPort& at, bool early) {
  Result<Sockets> sockets = bind_sockets(strand.context(), at, early);
  for (int i = 1; !sockets && at.port == 0 && i < kPortTries; ++i) {
    sockets = bind_sockets(strand.context(), at, early);
  }
  if (!sockets) return sockets.error();
  return std::unique_ptr<Transport>(
      std::make_unique<SocketTransport>(strand, clock, std::move(*sockets), at.ip.family(), guest));
}

}  // namespace shoal::gossip
