#include "worker/dns/server/upstream_client.h"

#include <net/if.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <array>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ip/udp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>

#include "base/types/number.h"

namespace shoal::worker::dns {
namespace {

using boost::asio::ip::tcp;
using boost::asio::ip::udp;
using ErrorCode = boost::system::error_code;

// Looks the zone up in the socket's network namespace. That happens for every socket, because an
// interface may appear late, or be recreated with another index. Returns 0 for an unknown zone,
// with which connect() refuses a link-local address.
uint32_t interface_index(int socket_fd, const std::string& zone) {
  if (zone.empty()) return 0;
  ifreq request{};
  zone.copy(request.ifr_name, sizeof request.ifr_name - 1);
  if (ioctl(socket_fd, SIOCGIFINDEX, &request) == 0) {
    return static_cast<uint32_t>(request.ifr_ifindex);
  }
  return parse_number<uint32_t>(zone).value_or(0);
}

boost::asio::ip::address to_asio(const Ip& ip, uint32_t scope) {
  const auto bytes = ip.bytes();
  if (ip.is_v4()) {
    boost::asio::ip::address_v4::bytes_type out;
    std::copy(bytes.begin(), bytes.end(), out.begin());
    return boost::asio::ip::address_v4(out);
  }
  boost::asio::ip::address_v6::bytes_type out;
  std::copy(bytes.begin(), bytes.end(), out.begin());
  return boost::asio::ip::address_v6(out, scope);
}

int family_of(const Ip& ip) { return ip.is_v4() ? AF_INET : AF_INET6; }

int type_of(Transport transport) { return transport == Transport::kUdp ? SOCK_DGRAM : SOCK_STREAM; }

HostPort from_asio(const udp::endpoint& endpoint) {
  if (endpoint.address().is_v4()) {
    return {Ip::v4(endpoint.address().to_v4().to_uint()), endpoint.port()};
  }
  return {Ip::v6(endpoint.address().to_v6().to_bytes()), endpoint.port()};
}

}  // namespace

class UpstreamClient::Attempt : public std::enable_shared_from_this<Attempt> {
 public:
  Attempt(UpstreamClient& owner, uint64_t number) : owner_(&owner), number_(number) {}
  virtual ~Attempt() = default;

  virtual void send(SendToUpstream request) = 0;

  void close() {
    close_socket();
    owner_ = nullptr;
  }

 protected:
  virtual void close_socket() = 0;

  bool is_open() const { return owner_ != nullptr; }
  UpstreamClient& owner() { return *owner_; }

  void answered(const HostPort& from, ByteView packet) {
    owner_->on_answer_(number_, from, packet);
  }
  void failed() {
    boost::asio::post(owner_->context_, [self = shared_from_this()] {
      if (self->is_open()) self->owner_->on_failure_(self->number_);
    });
  }

 private:
  UpstreamClient* owner_;  // null once closed
  const uint64_t number_;
};

class UpstreamClient::UdpAttempt final : public Attempt {
 public:
  UdpAttempt(UpstreamClient& owner, uint64_t number)
      : Attempt(owner, number), socket_(owner.context_) {}

  void send(SendToUpstream request) override {
    ErrorCode error;
    if (!socket_.is_open()) {
      upstream_ = request.upstream.ip;
      owner().open(socket_, request.upstream.ip.is_v4() ? udp::v4() : udp::v6(), error);
      const uint32_t scope = error ? 0 : interface_index(socket_.native_handle(), request.zone);
      const udp::endpoint upstream(to_asio(request.upstream.ip, scope), request.upstream.port);
      if (!error) socket_.non_blocking(true, error);
      if (!error) socket_.connect(upstream, error);
      if (error) {
        failed();
        return;
      }
      wait();
    }
    socket_.send(boost::asio::buffer(request.packet), 0, error);
    // A full buffer is a lost packet, and those are sent again.
    if (error && error != boost::asio::error::would_block) failed();
  }

 private:
  void close_socket() override { owner().give_back(socket_, upstream_, SOCK_DGRAM); }

  void wait() {
    auto self = std::static_pointer_cast<UdpAttempt>(shared_from_this());
    socket_.async_wait(udp::socket::wait_read, [self](const ErrorCode& error) {
      if (!self->is_open()) return;
      if (error) {
        self->failed();
      } else {
        self->receive();
      }
    });
  }

  void receive() {
    // Some upstreams ignore the size that we advertise.
    std::array<uint8_t, kMaxMessageSize> buffer;
    udp::endpoint from;
    ErrorCode error;
    const size_t size = socket_.receive_from(boost::asio::buffer(buffer), from, 0, error);
    if (error && error != boost::asio::error::would_block) {
      failed();  // as a rule: nobody listens there
      return;
    }
    if (!error) answered(from_asio(from), {buffer.data(), size});
    if (is_open()) wait();
  }

  udp::socket socket_;
  Ip upstream_;
};

class UpstreamClient::TcpAttempt final : public Attempt {
 public:
  TcpAttempt(UpstreamClient& owner, uint64_t number)
      : Attempt(owner, number), socket_(owner.context_) {}

  void send(SendToUpstream request) override {
    ByteWriter writer;
    writer.u16(static_cast<uint16_t>(request.packet.size()));
    writer.raw(request.packet);
    const auto frame = std::make_shared<const Bytes>(writer.take());
    upstream_ = request.upstream;
    auto self = std::static_pointer_cast<TcpAttempt>(shared_from_this());
    ErrorCode error;
    owner().open(socket_, upstream_.ip.is_v4() ? tcp::v4() : tcp::v6(), error);
    if (error) {
      failed();
      return;
    }
    const uint32_t scope = interface_index(socket_.native_handle(), request.zone);
    const tcp::endpoint endpoint(to_asio(upstream_.ip, scope), upstream_.port);
    socket_.async_connect(endpoint, [self, frame](const ErrorCode& error) {
      if (!self->is_open()) return;
      if (error) {
        self->failed();
        return;
      }
      self->write(frame);
      self->read();
    });
  }

 private:
  void close_socket() override { owner().give_back(socket_, upstream_.ip, SOCK_STREAM); }

  void write(const std::shared_ptr<const Bytes>& frame) {
    auto self = std::static_pointer_cast<TcpAttempt>(shared_from_this());
    boost::asio::async_write(socket_, boost::asio::buffer(*frame),
                             [self, frame](const ErrorCode& error, size_t) {
                               if (error && self->is_open()) self->failed();
                             });
  }

  void read() {
    auto self = std::static_pointer_cast<TcpAttempt>(shared_from_this());
    boost::asio::async_read(
        socket_, boost::asio::buffer(prefix_), [self](const ErrorCode& error, size_t) {
          if (!self->is_open()) return;
          if (error) {
            self->failed();
            return;
          }
          self->in_.resize(static_cast<size_t>(self->prefix_[0] << 8 | self->prefix_[1]));
          self->read_body();
        });
  }

  void read_body() {
    auto self = std::static_pointer_cast<TcpAttempt>(shared_from_this());
    boost::asio::async_read(socket_, boost::asio::buffer(in_),
                            [self](const ErrorCode& error, size_t) {
                              if (!self->is_open()) return;
                              if (error) {
                                self->failed();
                                return;
                              }
                              self->answered(self->upstream_, self->in_);
                              if (self->is_open()) self->read();
                            });
  }

  tcp::socket socket_;
  HostPort upstream_;
  std::array<uint8_t, 2> prefix_{};
  Bytes in_;
};

UpstreamClient::UpstreamClient(boost::asio::io_context& context,
                               std::unique_ptr<SocketStock> sockets, OnAnswer on_answer,
                               OnFailure on_failure)
    : context_(context),
      sockets_(std::move(sockets)),
      on_answer_(std::move(on_answer)),
      on_failure_(std::move(on_failure)) {}

template <typename Socket>
void UpstreamClient::open(Socket& socket, const typename Socket::protocol_type& protocol,
                          ErrorCode& error) {
  if (sockets_ == nullptr) {
    socket.open(protocol, error);
    return;
  }
  Fd made = sockets_->take(protocol.family(), protocol.type());
  if (!made.valid()) {
    error = boost::asio::error::no_descriptors;
    return;
  }
  socket.assign(protocol, made.get(), error);
  if (!error) made.release();
}

template <typename Socket>
void UpstreamClient::give_back(Socket& socket, const Ip& upstream, int type) {
  ErrorCode ignored;
  if (sockets_ == nullptr || !socket.is_open()) {
    socket.close(ignored);
    return;
  }
  sockets_->give_back(family_of(upstream), type, Fd(socket.release(ignored)));
}

UpstreamClient::~UpstreamClient() {
  for (auto& [number, attempt] : attempts_) attempt->close();
}

void UpstreamClient::prepare_for(const Ip& upstream) {
  if (sockets_ != nullptr) sockets_->prepare(family_of(upstream));
}

void UpstreamClient::add_sockets(int family, int type, std::vector<Fd> sockets) {
  if (sockets_ == nullptr) return;
  sockets_->add(family, type, std::move(sockets));
  resume_waiting();
}

bool UpstreamClient::has_socket_for(const SendToUpstream& request) const {
  return sockets_ == nullptr || attempts_.contains(request.attempt) ||
         sockets_->has(family_of(request.upstream.ip), type_of(request.transport));
}

void UpstreamClient::resume_waiting() {
  for (auto request = waiting_.begin(); request != waiting_.end();) {
    if (!has_socket_for(*request)) {
      ++request;
      continue;
    }
    send(std::move(*request));
    request = waiting_.erase(request);
  }
}

void UpstreamClient::send(SendToUpstream request) {
  if (!has_socket_for(request)) {
    if (std::ranges::count(waiting_, request.attempt, &SendToUpstream::attempt) != 0) return;
    sockets_->note_shortage(family_of(request.upstream.ip), type_of(request.transport));
    waiting_.push_back(std::move(request));
    return;
  }
  auto& attempt = attempts_[request.attempt];
  if (!attempt) {
    if (request.transport == Transport::kUdp) {
      attempt = std::make_shared<UdpAttempt>(*this, request.attempt);
    } else {
      attempt = std::make_shared<TcpAttempt>(*this, request.attempt);
    }
  }
  attempt->send(std::move(request));
}

void UpstreamClient::close(uint64_t number) {
  std::erase_if(waiting_, [number](const SendToUpstream& each) { return each.attempt == number; });
  const auto attempt = attempts_.find(number);
  if (attempt == attempts_.end()) return;
  attempt->second->close();
  attempts_.erase(attempt);
  resume_waiting();
}

}  // namespace shoal::worker::dns
