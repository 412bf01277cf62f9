#include "worker/host/hostnet/datagram_relay.h"

#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

namespace shoal::worker {
namespace {

constexpr size_t kMaxFlows = 1024;
constexpr size_t kMaxDatagram = 65536;
constexpr Duration kIdleTime = std::chrono::seconds(90);

// The arguments of recvmsg(2) and sendmsg(2) for a datagram with its local address.
struct Envelope {
  sockaddr_in6 peer{};
  iovec data{};
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(in6_pktinfo))> control{};

  msghdr header() { return {&peer, sizeof peer, &data, 1, control.data(), control.size(), 0}; }
};

}  // namespace

UniqueFd begin_relay_connect(const Ip& to, uint16_t port, int type) {
  constexpr uint64_t kMappedV4 = 0xffffULL << 32;  // ::ffff:0.0.0.0
  UniqueFd fd(socket(AF_INET6, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  sockaddr_in6 address{};
  address.sin6_family = AF_INET6;
  address.sin6_port = htons(port);
  const Ip mapped = to.is_v6() ? to : Ip::from_number(Family::kV6, kMappedV4 + to.number());
  std::memcpy(&address.sin6_addr, mapped.bytes().data(), sizeof address.sin6_addr);
  const int off = 0;  // whatever net.ipv6.bindv6only says
  setsockopt(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
  const int done = connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address);
  if (done != 0 && errno != EINPROGRESS) return {};
  return fd;
}

bool relays_address(const LoopbackRelay::Listener& listener, const in6_addr& local) {
  return IN6_IS_ADDR_LOOPBACK(&local) || (listener.to.any_address && !IN6_IS_ADDR_V4MAPPED(&local));
}

void DatagramRelay::from_client(const LoopbackRelay::Listener& listener, Instant now) {
  buffer_.resize(kMaxDatagram);
  Envelope envelope{.data = {buffer_.data(), buffer_.size()}};
  msghdr header = envelope.header();
  const ssize_t size = recvmsg(listener.socket->get(), &header, 0);
  const cmsghdr* const control = CMSG_FIRSTHDR(&header);
  if (size < 0 || control == nullptr || control->cmsg_type != IPV6_PKTINFO) return;
  in6_pktinfo local{};
  std::memcpy(&local, CMSG_DATA(control), sizeof local);
  if (!relays_address(listener, local.ipi6_addr)) return;
  local.ipi6_ifindex = 0;  // The routes choose the interface of a reply.

  Key key(listener.socket->get(), "");
  key.second.append(reinterpret_cast<const char*>(&envelope.peer), sizeof envelope.peer);
  key.second.append(reinterpret_cast<const char*>(&local), sizeof local);
  auto flow = flows_.find(key);
  if (flow == flows_.end()) {
    auto lease = DescriptorLease::acquire(DescriptorUse::kRelay);
    // DNS clients use a new port for each query, so the oldest flow makes room.
    if (!flows_.empty() && (!lease || flows_.size() >= kMaxFlows)) {
      const auto oldest = std::min_element(
          flows_.begin(), flows_.end(),
          [](const auto& a, const auto& b) { return a.second.used < b.second.used; });
      lease = std::move(oldest->second.lease);
      end(oldest);
    }
    if (!lease) return;
    flow = flows_
               .emplace(key, Flow{envelope.peer,
                                  local,
                                  listener.to.addresses,
                                  listener.port,
                                  "",
                                  {},
                                  std::move(lease),
                                  now})
               .first;
    if (!connect_next(flow)) return;
  }
  Flow& own = flow->second;
  own.used = now;
  const auto length = static_cast<size_t>(size);
  if (!own.untried.empty()) own.last.assign(buffer_, 0, length);
  // The refusal of an earlier datagram may be reported here.
  while (send(own.server.get(), buffer_.data(), length, 0) < 0 && errno == ECONNREFUSED) {
    if (!connect_next(flow)) return;
  }
}

bool DatagramRelay::from_server(int socket, Instant now) {
  const auto found = by_server_.find(socket);
  if (found == by_server_.end()) return false;
  const Flows::iterator flow = found->second;
  Flow& own = flow->second;
  const ssize_t size = recv(socket, buffer_.data(), buffer_.size(), 0);
  if (size < 0) {
    if (errno != EAGAIN && connect_next(flow))
      send(own.server.get(), own.last.data(), own.last.size(), 0);
    return true;
  }
  own.used = now;
  Envelope envelope{own.client, {buffer_.data(), static_cast<size_t>(size)}};
  const msghdr header = envelope.header();
  auto* const control = static_cast<cmsghdr*>(header.msg_control);
  control->cmsg_len = CMSG_LEN(sizeof own.local);
  control->cmsg_level = IPPROTO_IPV6;
  control->cmsg_type = IPV6_PKTINFO;
  std::memcpy(CMSG_DATA(control), &own.local, sizeof own.local);
  sendmsg(flow->first.first, &header, 0);
  return true;
}

bool DatagramRelay::connect_next(Flows::iterator flow) {
  Flow& own = flow->second;
  while (!own.untried.empty()) {
    by_server_.erase(own.server.get());
    own.server = begin_relay_connect(own.untried.front(), own.port, SOCK_DGRAM);
    own.untried.erase(own.untried.begin());
    epoll_event event{.events = EPOLLIN, .data = {.fd = own.server.get()}};
    if (epoll_ctl(epoll_, EPOLL_CTL_ADD, own.server.get(), &event) != 0) continue;
    by_server_[own.server.get()] = flow;
    return true;
  }
  end(flow);
  return false;
}

DatagramRelay::Flows::iterator DatagramRelay::end(Flows::iterator flow) {
  by_server_.erase(flow->second.server.get());
  return flows_.erase(flow);
}

void DatagramRelay::drop(int listening_socket) {
  auto flow = flows_.lower_bound({listening_socket, ""});
  while (flow != flows_.end() && flow->first.first == listening_socket) flow = end(flow);
}

void DatagramRelay::expire(Instant now) {
  if (now < next_expiry_) return;
  next_expiry_ = now + std::chrono::seconds(1);
  for (auto flow = flows_.begin(); flow != flows_.end();) {
    flow = now - flow->second.used >= kIdleTime ? end(flow) : std::next(flow);
  }
}

}  // namespace shoal::worker
