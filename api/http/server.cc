#include "api/http/server.h"

#include <netinet/in.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <list>
#include <map>
#include <thread>

#include "api/http/status_codes.h"
#include "base/runtime/socket_address.h"
#include "base/runtime/thread_start.h"
#include "base/runtime/unique_fd.h"

namespace shoal::api::http {
namespace {

using Clock = std::chrono::steady_clock;

// Closing with unread input resets the connection, which can destroy the response. The server
// therefore waits this long for the client to close first.
constexpr std::chrono::seconds kLinger{2};
// Without a pause, a listener that cannot accept for lack of descriptors would spin.
constexpr std::chrono::milliseconds kAcceptPause{100};

std::string serialize(const Response& response, bool with_body) {
  std::string text = "HTTP/1.1 " + std::to_string(response.status) + " " +
                     reason_phrase(response.status) + "\r\nContent-Type: " + response.content_type +
                     "\r\nContent-Length: " + std::to_string(response.body.size()) + "\r\n";
  for (const auto& [name, value] : response.headers) {
    text.append(name).append(": ").append(value).append("\r\n");
  }
  text += "X-Content-Type-Options: nosniff\r\nConnection: close\r\n\r\n";
  if (with_body) text += response.body;
  return text;
}

Result<Request> parse_request(std::string_view head) {
  RequestParser parser;
  SHOAL_TRY(parser.parse_head(head));
  Request request;
  request.head = parser.head();
  std::string_view target = request.head.target;
  request.path = SHOAL_TRY(percent_decode(take_until(target, '?'), false));
  request.query = SHOAL_TRY(parse_query(target));
  return request;
}

Error listen_error(const HostPort& address, int number) {
  const std::string what = "cannot listen on " + address.str() + ": ";
  if (number == EADDRINUSE) return already_exists(what + "another program uses the port");
  if (number == EADDRNOTAVAIL) return invalid_argument(what + "this host has no such address");
  if (number == EACCES) return permission_denied(what + "only root may use this port");
  return internal_error(what + std::generic_category().message(number));
}

}  // namespace

struct Connection {
  enum class Phase { kReading, kQueued, kHandling, kWriting, kLingering, kClosed };

  UniqueFd socket;
  Ip peer;
  Phase phase = Phase::kReading;
  Clock::time_point deadline;
  Request request;
  // The request's head, and later the response. In kHandling it belongs to the handler's thread.
  std::string bytes;
  size_t sent = 0;
  std::atomic<bool> handled = false;
  std::jthread handler;  // last, so that it is joined before the other members are destroyed
};
using Phase = Connection::Phase;

class Server::Impl {
 public:
  Impl(UniqueFd listener, UniqueFd wake, const HostPort& address)
      : listener_(std::move(listener)), wake_(std::move(wake)), address_(address) {}
  ~Impl() {
    stopping_.request_stop();
    eventfd_write(wake_.get(), 1);
    if (loop_.joinable()) loop_.join();
  }

  const HostPort& address() const { return address_; }

  void start(Handler handler, Timeouts timeouts) {
    handler_ = std::move(handler);
    timeouts_ = timeouts;
    loop_ = std::thread([this] {
      while (!stopping_.stop_requested()) step();
    });
  }

 private:
  void step() {
    const bool accepting = Clock::now() >= accept_after_;
    Clock::time_point next = accepting ? Clock::time_point::max() : accept_after_;
    std::vector<pollfd> watched{{wake_.get(), POLLIN, 0},
                                {accepting ? listener_.get() : -1, POLLIN, 0}};
    for (const Connection& each : connections_) {
      const bool waits = each.phase == Phase::kQueued || each.phase == Phase::kHandling;
      const short events = each.phase == Phase::kWriting ? POLLOUT : POLLIN;
      watched.push_back({waits ? -1 : each.socket.get(), events, 0});
      if (each.phase != Phase::kHandling) next = std::min(next, each.deadline);
    }
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(next - Clock::now()).count();
    const int timeout =
        next == Clock::time_point::max() ? -1 : static_cast<int>(std::max<int64_t>(left, 0));
    if (poll(watched.data(), watched.size(), timeout) < 0) return;
    eventfd_t ignored = 0;
    if (watched[0].revents != 0) eventfd_read(wake_.get(), &ignored);
    size_t index = 2;
    for (Connection& each : connections_) advance(each, watched[index++].revents != 0);
    std::erase_if(connections_, [](const Connection& c) { return c.phase == Phase::kClosed; });
    start_handlers();
    // One accept per step gives each connection many turns to be read before it can be replaced.
    if (watched[1].revents != 0) accept_one();
  }

  void advance(Connection& connection, bool ready) {
    if (connection.phase == Phase::kHandling) {
      // A handler that gave up because of the stop has no complete response to send.
      if (!connection.handled || stopping_.stop_requested()) return;
      connection.handler.join();
      --handlers_;
      return begin_writing(connection);
    }
    if (Clock::now() >= connection.deadline) {
      connection.phase = Phase::kClosed;
    } else if (ready && connection.phase == Phase::kWriting) {
      write_some(connection);
    } else if (ready) {
      read_some(connection);
    }
  }

  void read_some(Connection& connection) {
    std::array<char, 4096> buffer{};
    const ssize_t size = recv(connection.socket.get(), buffer.data(), buffer.size(), 0);
    if (size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR)) {
      connection.phase = Phase::kClosed;
    }
    if (size <= 0 || connection.phase == Phase::kLingering) return;
    const size_t searched = connection.bytes.size() - std::min<size_t>(connection.bytes.size(), 3);
    connection.bytes.append(buffer.data(), static_cast<size_t>(size));
    const size_t end = connection.bytes.find("\r\n\r\n", searched);
    if (std::min(end, connection.bytes.size()) > kMaxHeadBytes) {
      return refuse(connection, {.status = 431, .body = "the request's headers are too long\n"});
    }
    if (end == std::string::npos) return;
    Result<Request> request = parse_request(std::string_view(connection.bytes).substr(0, end + 4));
    if (!request) {
      return refuse(connection, {.status = 400, .body = request.error().message + "\n"});
    }
    if (request->head.method != "GET" && request->head.method != "HEAD") {
      return refuse(connection, {.status = 405,
                                 .body = "this server is read-only: use GET or HEAD\n",
                                 .headers = {{"Allow", "GET, HEAD"}}});
    }
    connection.request = std::move(*request);
    connection.request.stopping = stopping_.get_token();
    connection.phase = Phase::kQueued;
    connection.deadline = Clock::now() + timeouts_.response;
  }

  void start_handlers() {
    for (Connection& each : connections_) {
      if (each.phase != Phase::kQueued || handlers_ == kMaxHandlers) continue;
      const auto start = [this, &each] {
        each.handler = std::jthread([this, &each] {
          each.bytes = serialize(handler_(each.request), each.request.head.method != "HEAD");
          each.handled = true;
          eventfd_write(wake_.get(), 1);
        });
      };
      if (try_start_thread(start)) {
        each.phase = Phase::kHandling;
        ++handlers_;
      } else {
        refuse(each, {.status = 503, .body = "cannot start a thread: try again later\n"});
      }
    }
  }

  void refuse(Connection& connection, const Response& response) {
    connection.bytes = serialize(response, true);
    begin_writing(connection);
  }

  void begin_writing(Connection& connection) {
    connection.phase = Phase::kWriting;
    connection.deadline = Clock::now() + timeouts_.response;
    write_some(connection);
  }

  static void write_some(Connection& connection) {
    const std::string_view rest = std::string_view(connection.bytes).substr(connection.sent);
    const ssize_t sent = send(connection.socket.get(), rest.data(), rest.size(), MSG_NOSIGNAL);
    if (sent < 0) {
      if (errno != EAGAIN && errno != EINTR) connection.phase = Phase::kClosed;
      return;
    }
    connection.sent += static_cast<size_t>(sent);
    if (connection.sent < connection.bytes.size()) return;
    shutdown(connection.socket.get(), SHUT_WR);
    std::string().swap(connection.bytes);
    connection.phase = Phase::kLingering;
    connection.deadline = Clock::now() + kLinger;
  }

  void accept_one() {
    SocketAddress peer{.size = sizeof peer.storage};
    UniqueFd socket(accept4(listener_.get(), peer.get(), &peer.size, SOCK_CLOEXEC | SOCK_NONBLOCK));
    if (!socket.valid()) {
      if (errno != EAGAIN && errno != ECONNABORTED) accept_after_ = Clock::now() + kAcceptPause;
      return;
    }
    if (connections_.size() == kMaxConnections) evict_one();
    Connection& added = connections_.emplace_back();
    added.socket = std::move(socket);
    added.peer = peer.host_port().ip;
    added.deadline = Clock::now() + timeouts_.request;
  }

  // Within one address, a connection that owes its request goes before one that awaits an answer.
  void evict_one() {
    static_assert(kMaxHandlers < kMaxConnections, "some connection must be replaceable");
    std::map<Ip, size_t> held;
    for (const Connection& each : connections_) ++held[each.peer];
    connections_.erase(std::ranges::max_element(connections_, {}, [&](const Connection& each) {
      const bool idle = each.phase == Phase::kReading || each.phase == Phase::kLingering;
      return std::tuple(each.phase != Phase::kHandling, held[each.peer], idle);
    }));
  }

  const UniqueFd listener_;
  const UniqueFd wake_;  // an eventfd
  const HostPort address_;
  Handler handler_;
  Timeouts timeouts_;
  std::stop_source stopping_;
  Clock::time_point accept_after_;
  size_t handlers_ = 0;
  std::list<Connection> connections_;  // oldest first; the handlers use the members above
  std::thread loop_;
};

std::string_view Request::parameter(std::string_view name) const {
  for (const auto& [key, value] : query) {
    if (key == name) return value;
  }
  return {};
}

Result<HostPort> parse_listen_address(std::string_view text) {
  std::string numeric(text);
  if (text.starts_with("localhost:")) numeric = "127.0.0.1" + numeric.substr(numeric.find(':'));
  if (text.starts_with(':') && text.rfind(':') == 0) numeric.insert(0, "[::]");
  // HostPort refuses port 0.
  const bool any_port = numeric.ends_with(":0");
  if (any_port) numeric.back() = '1';
  Result<HostPort> address = HostPort::parse(numeric);
  if (!address) {
    return invalid_argument("invalid listen address \"" + excerpt(text) +
                            "\": expected IP:PORT, such as 127.0.0.1:8080 or [::1]:8080");
  }
  if (any_port) address->port = 0;
  return address;
}

Result<std::unique_ptr<Server>> Server::open(const HostPort& address) {
  SocketAddress name = SocketAddress::of(address);
  UniqueFd listener(
      socket(name.storage.sin6_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!listener.valid()) {
    // "All addresses" must also work on a kernel without IPv6.
    if (errno == EAFNOSUPPORT && address.ip.is_v6() && address.ip.is_unspecified()) {
      return open({Ip(), address.port});
    }
    return listen_error(address, errno);
  }
  const int on = 1;
  const int off = 0;
  setsockopt(listener.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  if (address.ip.is_v6()) setsockopt(listener.get(), IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
  if (bind(listener.get(), name.get(), name.size) != 0 || listen(listener.get(), SOMAXCONN) != 0 ||
      getsockname(listener.get(), name.get(), &name.size) != 0) {
    return listen_error(address, errno);
  }
  UniqueFd wake(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (!wake.valid()) return listen_error(address, errno);
  auto impl = std::make_unique<Impl>(std::move(listener), std::move(wake), name.host_port());
  return std::unique_ptr<Server>(new Server(std::move(impl)));
}

Server::Server(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Server::~Server() = default;

const HostPort& Server::address() const { return impl_->address(); }

void Server::start(Handler handler, Timeouts timeouts) {
  impl_->start(std::move(handler), timeouts);
}

}  // namespace shoal::api::http
