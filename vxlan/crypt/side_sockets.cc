#include "vxlan/crypt/side_sockets.h"

#include <fcntl.h>
#include <sys/epoll.h>

#include <algorithm>

namespace shoal::vxlan {

SideSockets::SideSockets() : poll_(epoll_create1(EPOLL_CLOEXEC)) {}

void SideSockets::set(const std::set<Ip>& wanted, std::vector<UniqueFd> added) {
  const std::lock_guard lock(mutex_);
  for (UniqueFd& fd : added) {
    SocketAddress bound{.size = sizeof bound.storage};
    getsockname(fd.get(), bound.get(), &bound.size);
    fcntl(fd.get(), F_SETFL, O_NONBLOCK);
    // Local fragments would hide a narrow link from the size probes that this node relays.
    const int on = 1;
    setsockopt(fd.get(), IPPROTO_IPV6, IPV6_DONTFRAG, &on, sizeof on);
    epoll_event event{EPOLLIN, {}};
    epoll_ctl(poll_.get(), EPOLL_CTL_ADD, fd.get(), &event);
    sockets_[bound.host_port().ip] = std::make_shared<Socket>(std::move(fd));
  }
  std::erase_if(sockets_, [&](const auto& each) { return !wanted.contains(each.first); });
  std::erase_if(peers_, [&](const auto& each) { return !wanted.contains(each.second.local); });
}

void SideSockets::prove(const HostPort& peer, const std::optional<Ip>& local, Instant now) {
  if (!local && !has_peers_) return;
  const std::lock_guard lock(mutex_);
  peers_.erase(peer);
  if (local) peers_.emplace(peer, Peer{*local, now});
  if (peers_.size() > kMaxPeers) {
    peers_.erase(std::ranges::min_element(peers_, {},
                                          [](const auto& each) { return each.second.heard_at; }));
  }
  has_peers_ = !peers_.empty();
}

std::optional<Ip> SideSockets::local_for(const SocketAddress& peer) {
  if (!has_peers_.load(std::memory_order_relaxed)) return std::nullopt;
  const std::lock_guard lock(mutex_);
  const auto found = peers_.find(peer.host_port());
  return found == peers_.end() ? std::nullopt : std::optional(found->second.local);
}

bool SideSockets::send(const Ip& local, SocketAddress to, const DatagramRun& run) {
  constexpr size_t kShortBytes = 512;
  const std::lock_guard lock(mutex_);
  const auto found = sockets_.find(local);
  if (found == sockets_.end()) return false;
  Socket& socket = *found->second;
  if (run.bytes.size() > kShortBytes && is_congested(socket.fd.get())) return false;
  const uint64_t refused = socket.outgoing.refused();
  for (size_t at = 0; at < run.bytes.size(); at += run.each) {
    const ByteView datagram = run.bytes.subspan(at, std::min(run.each, run.bytes.size() - at));
    std::ranges::copy(datagram, socket.outgoing.add(to, datagram.size()));
  }
  socket.outgoing.send();
  return socket.outgoing.refused() == refused;
}

void SideSockets::receive(ReceiveBatch& batch, const OnDatagram& take) {
  std::unique_lock lock(mutex_);
  const auto sockets = sockets_;
  lock.unlock();
  for (const auto& [local, socket] : sockets) {
    for (ReceiveBatch::Datagram datagram :
         batch.receive(socket->fd.get(), ReceiveBatch::kDatagrams)) {
      datagram.side = local;
      take(datagram);
    }
  }
}

}  // namespace shoal::vxlan
