#include "vxlan/crypt/tcp_streams.h"

#include <netinet/tcp.h>
#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "base/runtime/system_ports.h"

namespace shoal::vxlan {
namespace {

constexpr Duration kRedialAfter = std::chrono::milliseconds(500);
constexpr Duration kStreamSweep = std::chrono::milliseconds(500);
// The rest waits in the StreamQueue, where probes can overtake it.
constexpr int kMaxUnsentBytes = 32 << 10;

bool would_block(int error) { return error == EAGAIN || error == EINTR; }

}  // namespace

// The random start keeps an outsider from forging a stream's address on a UDP packet.
TcpStreams::TcpStreams()
    : poll_(epoll_create1(EPOLL_CLOEXEC)), last_accepted_(SystemRng().next()) {}

void TcpStreams::set_targets(const std::map<HostPort, std::vector<HostPort>>& targets) {
  const std::lock_guard lock(mutex_);
  std::erase_if(targets_, [&](const auto& each) { return !targets.contains(each.first); });
  for (const auto& [address, ports] : targets) {
    if (Target& target = targets_[address]; target.ports != ports) target = {ports};
  }
}

TcpStreams::StreamPtr TcpStreams::add(const HostPort& address, UniqueFd socket, bool dialed,
                                      Instant now) {
  const int fd = socket.get();
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kMaxUnsentBytes, sizeof kMaxUnsentBytes);
  epoll_event event{EPOLLIN, {.fd = fd}};
  if (epoll_ctl(poll_.get(), EPOLL_CTL_ADD, fd, &event) != 0) return nullptr;
  sweep_at_ = std::min(sweep_at_, now + kStreamSweep);
  return by_socket_[fd] = streams_[address] =
             std::make_shared<Stream>(Stream{address, std::move(socket), StreamReader(!dialed),
                                             StreamQueue(dialed), now + kProveWithin});
}

void TcpStreams::accept(UniqueFd connection, Instant now) {
  const std::lock_guard lock(mutex_);
  std::vector<StreamPtr> unproven;
  for (const auto& [address, stream] : streams_) {
    if (!stream->proven) unproven.push_back(stream);
  }
  if (unproven.size() >= kMaxUnproven)
    close(**std::ranges::min_element(unproven, {}, &Stream::until));
  if (streams_.size() >= kMaxStreams) return;
  add(accepted_stream_address(++last_accepted_), std::move(connection), false, now);
}

TcpStreams::StreamPtr TcpStreams::dial(const HostPort& address, Instant now) {
  const auto found = targets_.find(address);
  if (found == targets_.end() || now < found->second.dial_at) return nullptr;
  Target& target = found->second;
  target.dial_at = now + kRedialAfter;
  for (size_t tries = 0; tries < target.ports.size(); ++tries, ++target.next) {
    SocketAddress to = SocketAddress::of(target.ports[target.next % target.ports.size()]);
    UniqueFd fd(socket(to.get()->sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    if (fd.valid() && (connect(fd.get(), to.get(), to.size) == 0 || errno == EINPROGRESS)) {
      return add(address, std::move(fd), true, now);
    }
  }
  return nullptr;
}

bool TcpStreams::send(const HostPort& to, const DatagramRun& run, bool urgent, Instant now) {
  const std::lock_guard lock(mutex_);
  const auto found = streams_.find(to);
  if (found == streams_.end() && !urgent) return false;
  const StreamPtr stream = found == streams_.end() ? dial(to, now) : found->second;
  if (!stream) return false;
  const bool queued = stream->queue.push(run, urgent, now);
  flush(*stream);
  return queued;
}

void TcpStreams::flush(Stream& stream) {
  const int fd = stream.socket.get();
  ByteView bytes = stream.queue.front();
  for (; !bytes.empty(); bytes = stream.queue.front()) {
    const ssize_t sent = ::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent < 0 && !would_block(errno)) return close(stream);
    if (sent < 0) break;
    stream.queue.consume(static_cast<size_t>(sent));
  }
  if (std::exchange(stream.blocked, !bytes.empty()) == !bytes.empty()) return;
  epoll_event event{stream.blocked ? EPOLLIN | EPOLLOUT : EPOLLIN, {.fd = fd}};
  epoll_ctl(poll_.get(), EPOLL_CTL_MOD, fd, &event);
}

// The caller holds a reference, and the socket is closed with the last one.
void TcpStreams::close(const Stream& stream) {
  if (by_socket_.erase(stream.socket.get()) == 0) return;
  epoll_ctl(poll_.get(), EPOLL_CTL_DEL, stream.socket.get(), nullptr);
  streams_.erase(stream.address);
  const auto target = targets_.find(stream.address);
  if (target != targets_.end() && !stream.proven) ++target->second.next;
}

void TcpStreams::prove(const HostPort& address, Instant now) {
  const std::lock_guard lock(mutex_);
  const auto found = streams_.find(address);
  if (found == streams_.end()) return;
  found->second->proven = true;
  found->second->until = now + kMaxSilence;
}

Instant TcpStreams::tick(Instant now) {
  const std::lock_guard lock(mutex_);
  if (now < sweep_at_) return sweep_at_;
  for (auto next = streams_.begin(); next != streams_.end();) {
    const StreamPtr stream = (next++)->second;
    if (stream->until <= now) close(*stream);
  }
  return sweep_at_ = streams_.empty() ? Instant::max() : now + kStreamSweep;
}

TcpStreams::StreamPtr TcpStreams::serve_writes(int socket) {
  const std::lock_guard lock(mutex_);
  const auto found = by_socket_.find(socket);
  StreamPtr stream = found == by_socket_.end() ? nullptr : found->second;
  if (stream && stream->blocked) flush(*stream);
  return stream;
}

void TcpStreams::receive(const OnDatagram& take) {
  std::array<epoll_event, 8> events{};
  const int count = epoll_wait(poll_.get(), events.data(), events.size(), 0);
  for (int i = 0; i < count; ++i) {
    const StreamPtr stream = serve_writes(events.at(i).data.fd);
    if (!stream || events.at(i).events == EPOLLOUT) continue;
    const std::span<uint8_t> room = stream->reader.room();
    const ssize_t size = recv(stream->socket.get(), room.data(), room.size(), MSG_DONTWAIT);
    if (size < 0 && would_block(errno)) continue;
    if (size > 0) stream->reader.filled(static_cast<size_t>(size));
    while (const std::optional<DatagramRun> run = stream->reader.next()) {
      take({SocketAddress::of(stream->address), run->bytes, run->each});
    }
    if (size > 0 && !stream->reader.failed()) continue;
    const std::lock_guard lock(mutex_);
    close(*stream);
  }
}

}  // namespace shoal::vxlan
