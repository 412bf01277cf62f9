#include "base/rpc/listener.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>

namespace shoal {
namespace {

constexpr int kBacklog = 4096;
constexpr mode_t kSocketMode = 0660;
// Out of descriptors or over the rate: looks again after this.
constexpr int kPauseMs = 20;
// While spare descriptors are missing, tries to take them back after this.
constexpr int kRefillMs = 250;
// Accepting and sorting a connection takes microseconds. This bounds what a flood of them costs.
constexpr double kSortedPerSecond = 4000;
constexpr size_t kFewSilent = 64;
// An evicted connection keeps its descriptor for at most this many further accepts.
constexpr int kAcceptsPerSweep = 16;

bool peer_has_closed(const UniqueFd& connection) {
  pollfd state{connection.get(), POLLRDHUP, 0};
  return poll(&state, 1, 0) > 0;
}

bool has_waiting_connection(const UniqueFd& socket) {
  pollfd state{socket.get(), POLLIN, 0};
  return poll(&state, 1, 0) > 0;
}

// Closes the connections that are shut down in both directions, as the budget's evicted ones are.
void close_hung_up(std::deque<UniqueFd>& connections) {
  std::vector<pollfd> states;
  states.reserve(connections.size());
  for (const UniqueFd& connection : connections) states.push_back({connection.get(), 0, 0});
  if (poll(states.data(), states.size(), 0) <= 0) return;
  for (size_t i = 0; i < states.size(); ++i) {
    if (states[i].revents != 0) connections[i] = UniqueFd();
  }
  std::erase_if(connections, [](const UniqueFd& connection) { return !connection.valid(); });
}

Instant now() {
  return Instant{} +
         std::chrono::duration_cast<Duration>(std::chrono::steady_clock::now().time_since_epoch());
}

int bound_socket(const HostPort& listen) {
  constexpr int kType = SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK;
  bool v6 = listen.ip.is_v6() || listen.ip.is_unspecified();
  int fd = socket(v6 ? AF_INET6 : AF_INET, kType, 0);
  // A kernel without IPv6.
  if (fd < 0 && errno == EAFNOSUPPORT && listen.ip.is_v4()) {
    v6 = false;
    fd = socket(AF_INET, kType, 0);
  }
  if (fd < 0) return -1;
  const int on = 1;
  const int off = 0;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  // DHCP or a VPN may assign the address after shoald has started. This applies to IPv6 too.
  setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &on, sizeof on);
  sockaddr_storage storage{};
  socklen_t size = 0;
  if (v6) {
    setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    auto& address = reinterpret_cast<sockaddr_in6&>(storage);
    address.sin6_family = AF_INET6;
    address.sin6_port = htons(listen.port);
    if (listen.ip.is_v6()) std::memcpy(&address.sin6_addr, listen.ip.bytes().data(), 16);
    size = sizeof address;
  } else {
    auto& address = reinterpret_cast<sockaddr_in&>(storage);
    address.sin_family = AF_INET;
    address.sin_port = htons(listen.port);
    std::memcpy(&address.sin_addr, listen.ip.bytes().data(), 4);
    size = sizeof address;
  }
  if (bind(fd, reinterpret_cast<sockaddr*>(&storage), size) == 0 && ::listen(fd, kBacklog) == 0) {
    return fd;
  }
  const int code = errno;
  close(fd);
  errno = code;
  return -1;
}

}  // namespace

Result<std::unique_ptr<Listener>> Listener::open(const HostPort& listen) {
  UniqueFd socket(bound_socket(listen));
  if (!socket.valid()) {
    return already_exists("cannot listen on the cluster port " + listen.str() + ": " +
                          std::strerror(errno));
  }
  return make(std::move(socket));
}

Result<std::unique_ptr<Listener>> Listener::open_unix(const std::string& path,
                                                      size_t max_connections, size_t spares) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) {
    return invalid_argument("--socket " + path + " is longer than " +
                            std::to_string(sizeof address.sun_path - 1) + " characters");
  }
  std::memcpy(address.sun_path, path.data(), path.size());
  UniqueFd fd(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (bind(fd.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0 ||
      chmod(path.c_str(), kSocketMode) != 0 || ::listen(fd.get(), kBacklog) != 0) {
    return internal_error("cannot listen on " + path + ": " + std::strerror(errno));
  }
  return make(std::move(fd), max_connections, spares);
}

Result<std::unique_ptr<Listener>> Listener::take(UniqueFd bound) {
  if (::listen(bound.get(), kBacklog) != 0) {
    return internal_error(std::string("cannot listen: ") + std::strerror(errno));
  }
  return make(std::move(bound));
}

Result<std::unique_ptr<Listener>> Listener::make(UniqueFd socket, size_t max_connections,
                                                 size_t spares) {
  UniqueFd wake(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (!wake.valid()) return resource_exhausted("cannot create an eventfd: too many open files");
  return std::unique_ptr<Listener>(
      new Listener(std::move(socket), std::move(wake), max_connections, spares));
}

Listener::~Listener() { stop(); }

void Listener::start(std::unique_ptr<Acceptor> acceptor, GuestProtocol guest, GuestProtocol second,
                     GuestProtocol third) {
  acceptor_ = std::move(acceptor);
  for (GuestProtocol* each : {&guest, &second, &third}) {
    const RateLimit rate(each->per_second, each->per_second);
    if (each->take) guests_.push_back({std::move(*each), rate});
  }
  if (acceptor_) accept_rate_ = RateLimit(kSortedPerSecond, kMaxWaitingConnections);
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "shoal-accept");
    run();
  });
}

void Listener::stop() {
  if (!thread_.joinable()) return;
  eventfd_write(wake_.get(), 1);
  thread_.join();
  socket_ = UniqueFd();
  silent_.clear();
  queue_.clear();
}

Result<HostPort> Listener::address() const {
  sockaddr_storage storage{};
  socklen_t size = sizeof storage;
  if (getsockname(socket_.get(), reinterpret_cast<sockaddr*>(&storage), &size) != 0) {
    return internal_error(std::string("getsockname: ") + std::strerror(errno));
  }
  if (storage.ss_family == AF_INET) {
    const auto& v4 = reinterpret_cast<const sockaddr_in&>(storage);
    return HostPort{Ip::v4(ntohl(v4.sin_addr.s_addr)), ntohs(v4.sin_port)};
  }
  const auto& v6 = reinterpret_cast<const sockaddr_in6&>(storage);
  std::array<uint8_t, 16> bytes{};
  std::memcpy(bytes.data(), &v6.sin6_addr, bytes.size());
  return HostPort{Ip::v6(bytes), ntohs(v6.sin6_port)};
}

// False when it is time to end. Without connections it waits kPauseMs at most.
bool Listener::wait(bool for_connections) {
  poll_.clear();
  poll_.push_back({wake_.get(), POLLIN, 0});
  poll_.push_back({for_connections ? socket_.get() : -1, POLLIN, 0});
  for (const Silent& silent : silent_) poll_.push_back({silent.fd.get(), POLLIN, 0});
  int timeout = for_connections ? -1 : kPauseMs;
  if (for_connections && !silent_.empty()) {
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(silent_.front().until - now()).count();
    timeout = static_cast<int>(std::clamp<int64_t>(left, 0, kFirstByteMs));
  }
  if (!budget_.refill_spares(now()) && (timeout < 0 || timeout > kRefillMs)) timeout = kRefillMs;
  if (!queue_.empty() && (timeout < 0 || timeout > kPauseMs)) timeout = kPauseMs;
  poll(poll_.data(), poll_.size(), timeout);
  return poll_[0].revents == 0;
}

void Listener::run() {
  bool for_connections = true;
  int deferrals = 0;
  while (wait(for_connections)) {
    const bool waiting = poll_[1].revents != 0;
    look_at_silent();
    for_connections = !waiting || accept_waiting();
    // gRPC takes far longer to set up a connection than to accept it. On the local socket it gets
    // none until the kernel's queue is empty, so that an operator does not wait for the set-up of
    // a flood, most of which the budget evicts anyway.
    const bool defers = budget_.is_local() && for_connections && !queue_.empty() &&
                        deferrals < kBacklog && has_waiting_connection(socket_);
    deferrals = defers ? deferrals + 1 : 0;
    if (!defers) {
      serve_queue();
    } else if (deferrals % kAcceptsPerSweep == 0) {
      close_hung_up(queue_);
    }
  }
}

// Empties the kernel's queue. Returns false if a limit or a lack of descriptors calls for a pause.
bool Listener::accept_waiting() {
  pollfd more{socket_.get(), POLLIN, 0};
  for (size_t count = 0; count < kMaxWaitingConnections; ++count) {
    if (silent_.size() + queue_.size() >= kMaxWaitingConnections) return false;
    if (!budget_.is_local() && !accept_rate_.allow(now())) return false;
    if (!accept_one()) return false;
    if (budget_.is_local() || poll(&more, 1, 0) <= 0) break;
  }
  // Each wait polls all silent connections, so many of them must not be polled for each new one.
  return budget_.is_local() || silent_.size() < kFewSilent;
}

// False when there is no descriptor for it now.
bool Listener::accept_one() {
  UniqueFd fd(accept4(socket_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
  if (!fd.valid()) {
    if (errno == EMFILE || errno == ENFILE) return budget_.release_spares(now());
    return errno != ENOBUFS && errno != ENOMEM;
  }
  if (!budget_.admit(fd.get(), now())) {
    ++refused_;
    return true;
  }
  const int on = 1;
  setsockopt(fd.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  sort(std::move(fd));
  return true;
}

void Listener::sort(UniqueFd connection) {
  if (!acceptor_) return guests_.front().protocol.take(std::move(connection));
  if (guests_.empty()) return give_to_grpc(std::move(connection));
  if (give(connection)) return;
  silent_.push_back({std::move(connection), now() + std::chrono::milliseconds(kFirstByteMs)});
}

// False when it has said nothing yet.
bool Listener::give(UniqueFd& connection) {
  uint8_t first = 0;
  const ssize_t got = recv(connection.get(), &first, 1, MSG_PEEK | MSG_DONTWAIT);
  if (got < 0 && (errno == EAGAIN || errno == EINTR)) return false;
  UniqueFd taken = std::move(connection);
  if (got <= 0) return true;
  const auto guest =
      std::ranges::find(guests_, first, [](const Guest& each) { return each.protocol.first_byte; });
  if (guest == guests_.end()) {
    give_to_grpc(std::move(taken));
  } else if (budget_.is_local() || guest->rate.allow(now())) {
    guest->protocol.take(std::move(taken));
  } else {
    ++refused_;
  }
  return true;
}

void Listener::give_to_grpc(UniqueFd connection) { queue_.push_back(std::move(connection)); }

void Listener::serve_queue() {
  for (; !queue_.empty(); queue_.pop_front()) {
    if (!budget_.is_local()) {
      if (peer_has_closed(queue_.front())) continue;
      if (!grpc_rate_.allow(now())) return;
    }
    Acceptor::NewConnectionParameters parameters;
    parameters.listener_fd = socket_.get();
    parameters.fd = queue_.front().release();
    acceptor_->HandleNewConnection(&parameters);
  }
}

void Listener::look_at_silent() {
  const Instant time = now();
  for (size_t i = 0; i + 2 < poll_.size(); ++i) {
    if (poll_[i + 2].revents != 0) give(silent_[i].fd);
  }
  std::erase_if(silent_, [](const Silent& silent) { return !silent.fd.valid(); });
  while (!silent_.empty() && silent_.front().until <= time) {
    ++refused_;
    silent_.pop_front();
  }
}

}  // namespace shoal
