#include "vxlan/crypt/tunnel.h"

#include <array>
#include <cerrno>
#include <cstring>

#include "vxlan/netlink/errno_error.h"

namespace shoal::vxlan {
namespace {

Status check_lane_count(size_t lanes) {
  if (lanes > 0 && lanes <= kMaxLanes) return ok_status();
  return invalid_argument("a tunnel must have 1 to " + std::to_string(kMaxLanes) +
                          " worker threads");
}

}  // namespace

Result<std::unique_ptr<Tunnel>> Tunnel::start(const NamespaceFd& underlay, TunnelOptions options) {
  SHOAL_TRY(check_lane_count(options.lanes));
  return start(SHOAL_TRY(open_tunnel_port(underlay, options.local, options.lanes)), options.events);
}

Result<std::unique_ptr<Tunnel>> Tunnel::start(std::vector<UniqueFd> sockets,
                                              const LaneEvents& events) {
  SHOAL_TRY(check_lane_count(sockets.size()));
  std::unique_ptr<Tunnel> tunnel(new Tunnel);
  for (UniqueFd& socket : sockets) {
    const auto number = static_cast<uint8_t>(tunnel->lanes_.size());
    tunnel->lanes_.push_back(
        std::make_unique<Lane>(number, std::move(socket), tunnel->side_, events));
  }
  return tunnel;
}

void Tunnel::on_lanes(const std::function<void(Lane&)>& change) {
  for (const auto& lane : lanes_) {
    lane->run([&] { change(*lane); });
  }
}

void Tunnel::post_to_lanes(const std::function<void(Lane&)>& change) {
  for (const auto& lane : lanes_) {
    lane->post(change);
    lane->wake();
  }
}

void Tunnel::flush() {
  const std::lock_guard lock(guard_);
  on_lanes([](Lane&) {});
}

Status Tunnel::add_network(Vni vni, const NamespaceFd& space, const std::string& ifname,
                           size_t mtu) {
  const std::lock_guard lock(guard_);
  const auto known = networks_.find(vni);
  if (known != networks_.end()) {
    if (!has_device(vni)) {
      drop_network(vni);
    } else if (known->second.ifname == ifname && known->second.space == space.identity()) {
      SHOAL_TRY(set_tap_mtu(space, ifname, mtu));
      on_lanes([&](Lane& lane) { lane.set_mtu(vni, mtu); });
      return ok_status();
    } else {
      return already_exists("the tunnel already carries VNI " + std::to_string(vni.value) + " on " +
                            known->second.ifname);
    }
  }
  serve(vni, SHOAL_TRY(open_tap(space, ifname, lanes_.size(), mtu)), mtu);
  networks_[vni] = {space.identity(), ifname};
  return ok_status();
}

Status Tunnel::add_device(Vni vni, Tap tap, size_t mtu) {
  const std::lock_guard lock(guard_);
  if (tap.queues.size() != lanes_.size()) {
    return invalid_argument("a TAP device needs one queue for each of the tunnel's threads");
  }
  drop_network(vni);
  serve(vni, std::move(tap), mtu);
  return ok_status();
}

bool Tunnel::keep_device(Vni vni, size_t mtu) {
  const std::lock_guard lock(guard_);
  if (!has_device(vni)) return false;
  on_lanes([&](Lane& lane) { lane.set_mtu(vni, mtu); });
  return true;
}

bool Tunnel::has_device(Vni vni) {
  bool there = false;
  lanes_[0]->run([&] { there = lanes_[0]->has_device(vni); });
  return there;
}

void Tunnel::serve(Vni vni, Tap tap, size_t mtu) {
  auto queue = tap.queues.begin();
  on_lanes([&](Lane& lane) {
    lane.add_network(vni, std::move(*queue++), tap.udp);
    lane.set_mtu(vni, mtu);
  });
}

void Tunnel::remove_network(Vni vni) {
  const std::lock_guard lock(guard_);
  drop_network(vni);
}

void Tunnel::drop_network(Vni vni) {
  on_lanes([&](Lane& lane) { lane.remove_network(vni); });
  networks_.erase(vni);
}

void Tunnel::set_forwarding(Vni vni, TunnelForwarding forwarding) {
  const std::lock_guard lock(guard_);
  const auto shared = std::make_shared<const TunnelForwarding>(std::move(forwarding));
  post_to_lanes([vni, shared](Lane& lane) { lane.set_forwarding(vni, *shared); });
}

void Tunnel::change_hosts(Vni vni, const HostChanges& changes) {
  const std::lock_guard lock(guard_);
  post_to_lanes([vni, changes](Lane& lane) { lane.change_hosts(vni, changes); });
}

void Tunnel::change_peers(Vni vni, const PeerChanges<PeerNumber>& changes) {
  const std::lock_guard lock(guard_);
  post_to_lanes([vni, changes](Lane& lane) { lane.change_peers(vni, changes); });
}

Status Tunnel::add_session(const TunnelSession& session) {
  const std::lock_guard lock(guard_);
  if (session.receive_id > kMaxSession || session.send_id > kMaxSession || session.lanes == 0 ||
      session.lanes > kMaxLanes) {
    return invalid_argument("a tunnel session must have 24-bit IDs and 1 to " +
                            std::to_string(kMaxLanes) + " queues");
  }
  if (sessions_.contains(session.receive_id)) {
    return already_exists("tunnel session " + std::to_string(session.receive_id) +
                          " already exists");
  }
  const auto shared = std::make_shared<SharedSession>(session.lanes, lanes_.size());
  sessions_[session.receive_id] = shared;
  // A lane needs the session only for its next packet, so it may sleep on.
  for (const auto& lane : lanes_) {
    lane->post([session, shared](Lane& own) { own.add_session(session, shared); });
  }
  return ok_status();
}

void Tunnel::seal_with(uint32_t receive_id, const HostPort& to) {
  const std::lock_guard lock(guard_);
  const auto found = sessions_.find(receive_id);
  if (found == sessions_.end()) return;
  found->second->move(SocketAddress::of(to));
  post_to_lanes([receive_id](Lane& lane) { lane.seal_with(receive_id); });
}

void Tunnel::remove_session(uint32_t receive_id) {
  const std::lock_guard lock(guard_);
  post_to_lanes([receive_id](Lane& lane) { lane.remove_session(receive_id); });
  sessions_.erase(receive_id);
}

SessionTraffic Tunnel::traffic(uint32_t receive_id) {
  const std::lock_guard lock(guard_);
  const auto found = sessions_.find(receive_id);
  return found == sessions_.end() ? SessionTraffic{} : found->second->traffic();
}

void Tunnel::set_relay_route(const SetRelayRoute& route) {
  const std::lock_guard lock(guard_);
  post_to_lanes([route](Lane& lane) { lane.set_relay_route(route); });
}

Status Tunnel::send(const HostPort& to, ByteView message, uint8_t hops) {
  SocketAddress address = SocketAddress::of(to);
  iovec part{const_cast<uint8_t*>(message.data()), message.size()};  // The kernel only reads it.
  msghdr header{address.get(), address.size, &part, 1, nullptr, 0, 0};
  alignas(cmsghdr) std::array<uint8_t, CMSG_SPACE(sizeof(int))> room{};
  if (hops != 0) {
    header.msg_control = room.data();
    header.msg_controllen = room.size();
    cmsghdr* const control = CMSG_FIRSTHDR(&header);
    control->cmsg_level = to.ip.is_v4() ? int{IPPROTO_IP} : int{IPPROTO_IPV6};
    control->cmsg_type = to.ip.is_v4() ? IP_TTL : IPV6_HOPLIMIT;
    control->cmsg_len = CMSG_LEN(sizeof(int));
    const int limit = hops;
    std::memcpy(CMSG_DATA(control), &limit, sizeof limit);
  }
  if (sendmsg(lanes_[0]->socket(), &header, MSG_NOSIGNAL | MSG_DONTWAIT) < 0) {
    return errno_error(errno, "send to " + to.str());
  }
  return ok_status();
}

TunnelCounters Tunnel::counters() {
  const std::lock_guard lock(guard_);
  TunnelCounters all;
  on_lanes([&](Lane& lane) { all.add(lane.counters()); });
  return all;
}

uint16_t Tunnel::port() const {
  SocketAddress address;
  address.size = sizeof address.storage;
  getsockname(lanes_[0]->socket(), address.get(), &address.size);
  return address.host_port().port;
}

}  // namespace shoal::vxlan
