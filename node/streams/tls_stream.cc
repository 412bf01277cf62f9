#include "node/streams/tls_stream.h"

#include <fcntl.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/runtime/socket_address.h"
#include "base/types/format.h"

namespace shoal::node {
namespace {

// An idle stream to a host that has vanished ends after 30 seconds. TCP_USER_TIMEOUT would also end
// a stream whose reader merely pauses.
constexpr int kStreamKeepAliveSeconds = 6;
constexpr int kStreamKeepAliveProbes = 4;

std::chrono::steady_clock::time_point stream_deadline(NodeStream::Timeout timeout) {
  using Steady = std::chrono::steady_clock;
  return timeout ? Steady::now() + *timeout : Steady::time_point::max();
}

Error stream_closed() { return unavailable("the connection between the nodes was closed"); }

Error stream_failed(const char* reason) {
  return unavailable(format("the connection between the nodes failed: {}", reason));
}

}  // namespace

TlsStream::TlsStream(UniqueFd socket, const std::stop_token& stopping)
    : socket_(std::move(socket)), on_stop_(stopping, [this] { TlsStream::close(); }) {
  const auto set = [this](int level, int name, int value) {
    setsockopt(socket_.get(), level, name, &value, sizeof value);
  };
  fcntl(socket_.get(), F_SETFL, O_NONBLOCK);
  set(IPPROTO_TCP, TCP_NODELAY, 1);
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, kStreamKeepAliveSeconds);
  set(IPPROTO_TCP, TCP_KEEPINTVL, kStreamKeepAliveSeconds);
  set(IPPROTO_TCP, TCP_KEEPCNT, kStreamKeepAliveProbes);
}

void TlsStream::close() {
  closed_ = true;
  shutdown(socket_.get(), SHUT_RDWR);  // This wakes poll().
}

Error TlsStream::fail(Error error) {
  close();
  return error;
}

bool TlsStream::is_readable() {
  pollfd state{socket_.get(), POLLIN, 0};
  return poll(&state, 1, 0) > 0;
}

Status TlsStream::await(int16_t event, Deadline deadline) {
  while (!closed_) {
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(deadline - Deadline::clock::now()).count();
    if (left <= 0) return fail(deadline_exceeded("the other node did not answer in time"));
    pollfd state{socket_.get(), event, 0};
    if (poll(&state, 1, static_cast<int>(std::min<int64_t>(left, INT32_MAX))) > 0) {
      return ok_status();
    }
  }
  return stream_closed();
}

Status TlsStream::connect(const HostPort& address, Duration timeout) {
  SocketAddress to = SocketAddress::of(address);
  int error = ::connect(socket_.get(), to.get(), to.size) == 0 ? 0 : errno;
  if (error == EINPROGRESS) {
    SHOAL_TRY(await(POLLOUT, stream_deadline(timeout)));
    socklen_t size = sizeof error;
    getsockopt(socket_.get(), SOL_SOCKET, SO_ERROR, &error, &size);
  }
  if (error != 0) return fail(unavailable(std::strerror(error)));
  return ok_status();
}

Status TlsStream::exchange_preface(bool is_client, Deadline deadline) {
  std::string preface(kNodeStreamPreface);
  for (size_t at = 0; at < preface.size();) {
    SHOAL_TRY(await(is_client ? POLLOUT : POLLIN, deadline));
    const size_t left = preface.size() - at;
    const ssize_t size = is_client ? ::send(socket_.get(), &preface[at], left, MSG_NOSIGNAL)
                                   : recv(socket_.get(), &preface[at], left, 0);
    if (size == 0 || (size < 0 && errno != EAGAIN)) return fail(stream_closed());
    if (size > 0) at += static_cast<size_t>(size);
  }
  if (preface != kNodeStreamPreface) return fail(stream_failed("the protocol is unknown"));
  return ok_status();
}

Result<manager::Caller> TlsStream::handshake(manager::TlsContexts::Connection tls,
                                             Duration timeout) {
  const Deadline deadline = stream_deadline(timeout);
  tls_ = std::move(tls);
  SHOAL_TRY(exchange_preface(SSL_is_server(tls_.get()) == 0, deadline));
  // The lengths of the messages reveal a truncation, so no end sends close_notify.
  SSL_set_options(tls_.get(), SSL_OP_IGNORE_UNEXPECTED_EOF);
  SSL_set_fd(tls_.get(), socket_.get());
  SHOAL_TRY(retry(deadline, [this] { return SSL_do_handshake(tls_.get()); }));
  const manager::Caller peer = manager::caller_of(*tls_);
  if (!peer.authenticated) return fail(stream_failed("the certificate belongs to no node"));
  return peer;
}

Status TlsStream::retry(Deadline deadline, const std::function<int()>& call) {
  while (!closed_) {
    std::unique_lock lock(mutex_);
    ERR_clear_error();
    const int result = call();
    if (result == 1) return ok_status();
    const int error = SSL_get_error(tls_.get(), result);
    lock.unlock();
    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) {
      SHOAL_TRY(await(error == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT, deadline));
      continue;
    }
    const char* const reason =
        error == SSL_ERROR_SSL ? ERR_reason_error_string(ERR_peek_last_error()) : nullptr;
    return fail(reason != nullptr ? stream_failed(reason) : stream_closed());
  }
  return stream_closed();
}

Status TlsStream::read(char* to, size_t size, Deadline deadline) {
  for (size_t at = 0; at < size;) {
    size_t got = 0;
    SHOAL_TRY(retry(deadline, [&] { return SSL_read_ex(tls_.get(), to + at, size - at, &got); }));
    at += got;
  }
  return ok_status();
}

Status TlsStream::send(std::string_view message, Timeout timeout) {
  if (message.size() > kMaxMessage) return fail(stream_failed("a message is too large"));
  const uint32_t length = htonl(static_cast<uint32_t>(message.size()));
  std::string frame(reinterpret_cast<const char*>(&length), sizeof length);
  frame += message;
  size_t sent = 0;  // OpenSSL succeeds only when it has written everything.
  return retry(stream_deadline(timeout),
               [&] { return SSL_write_ex(tls_.get(), frame.data(), frame.size(), &sent); });
}

Result<std::string> TlsStream::receive(Timeout timeout) {
  const Deadline deadline = stream_deadline(timeout);
  uint32_t length = 0;
  SHOAL_TRY(read(reinterpret_cast<char*>(&length), sizeof length, deadline));
  if (ntohl(length) > kMaxMessage) return fail(stream_failed("a message is too large"));
  std::string message(ntohl(length), '\0');
  SHOAL_TRY(read(message.data(), message.size(), deadline));
  return message;
}

}  // namespace shoal::node
