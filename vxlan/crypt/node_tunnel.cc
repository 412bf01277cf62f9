#include "vxlan/crypt/node_tunnel.h"

#include <pthread.h>

#include <algorithm>

namespace shoal::vxlan {
namespace {

using std::chrono::seconds;

// From one report of what went through the sessions to the next: it decides when keys are renewed
// and peers asked whether they are there.
constexpr Duration kReport = seconds(1);
// A thousand peers may call at once, twice.
constexpr size_t kMostMessages = 4096;
// Only size probes are longer, and they give way first.
constexpr size_t kLongMessage = 512;
constexpr size_t kMaxBeforeLongMessage = 256;
constexpr Duration kLongestSleep = std::chrono::hours(1);

}  // namespace

void NodeTunnel::Peer::add(const SessionTraffic& traffic) {
  past.sent += traffic.sent;
  past.received += traffic.received;
  past.bytes_sent += traffic.bytes_sent;
  past.bytes_received += traffic.bytes_received;
}

Result<std::unique_ptr<NodeTunnel>> NodeTunnel::start(const NamespaceFd& underlay,
                                                      Options options) {
  auto sockets = SHOAL_TRY(open_tunnel_port(underlay, options.local, lane_count(options.lanes)));
  return start(std::move(sockets), std::move(options));
}

size_t NodeTunnel::lane_count(size_t wanted) {
  const size_t lanes = wanted == 0 ? std::thread::hardware_concurrency() : wanted;
  return std::clamp<size_t>(lanes, 1, kMaxLanes);
}

Result<std::unique_ptr<NodeTunnel>> NodeTunnel::start(std::vector<UniqueFd> sockets,
                                                      Options options) {
  const auto lanes = static_cast<uint8_t>(std::clamp<size_t>(sockets.size(), 1, kMaxLanes));
  std::unique_ptr<NodeTunnel> node(new NodeTunnel(options, lanes));
  NodeTunnel* const self = node.get();  // outlives the lanes
  TunnelOptions told;
  told.events.on_message = [self](const HostPort& from, ByteView message,
                                  const std::optional<Ip>& side) {
    const std::lock_guard lock(self->inbox_guard_);
    const size_t limit = message.size() > kLongMessage ? kMaxBeforeLongMessage : kMostMessages;
    if (self->messages_.size() >= limit || message.size() > kMaxTunnelPacket) {
      ++self->not_heard_;
      return;
    }
    self->messages_.push_back({from, Bytes(message.begin(), message.end()), side});
    self->came_.notify_one();
  };
  told.events.on_wanted = [self](PeerNumber peer, bool copy) {
    const std::lock_guard lock(self->inbox_guard_);
    self->wanted_[peer] |= !copy;
    self->came_.notify_one();
  };
  node->tunnel_ = SHOAL_TRY(Tunnel::start(std::move(sockets), told.events));
  node->thread_ = std::thread([self] { self->work(); });
  return node;
}

NodeTunnel::NodeTunnel(const Options& options, uint8_t lanes)
    : core_(options.identity, options.context, options.local, rng_, clock_.now(), clock_.wall(),
            {lanes, fastest_cipher()}, options.rekey),
      report_every_(std::min(kReport, options.rekey / 8)),
      esp_(options.esp),
      on_keys_(options.on_keys) {
  core_.set_role(options.role, clock_.now());
}

NodeTunnel::~NodeTunnel() {
  {
    const std::lock_guard lock(inbox_guard_);
    stopping_ = true;
    came_.notify_one();
  }
  if (thread_.joinable()) thread_.join();
}

void NodeTunnel::work() {
  pthread_setname_np(pthread_self(), "shoal-keys");
  for (;;) {
    std::vector<Message> messages;
    Wanted wanted;
    {
      std::unique_lock lock(inbox_guard_);
      const Instant now = clock_.now();
      if (messages_.empty() && wanted_.empty() && !stopping_ && now < wake_at_) {
        came_.wait_for(lock, std::min(wake_at_ - now, kLongestSleep));
      }
      if (stopping_) return;
      messages.swap(messages_);
      wanted.swap(wanted_);
    }
    take(messages, wanted);
  }
}

void NodeTunnel::take(const std::vector<Message>& messages, const Wanted& wanted) {
  const std::lock_guard lock(guard_);
  Instant now = clock_.now();
  for (const Message& message : messages) {
    now = clock_.now();  // Round-trip times are measured with it.
    if (core_.receive(message.from, message.bytes, now)) {
      tunnel_->side().streams.prove(message.from, now);
      tunnel_->side().sockets.prove(message.from, message.side, now);
    }
    // A response must not wait for a long backlog, because a retry makes it useless.
    settle(&message);
  }
  for (const auto& [number, unicast] : wanted) {
    const auto peer = numbers_.find(number);
    if (peer == numbers_.end()) continue;
    // A frame of the peer may have come before the packet that confirms its keys: as good as that.
    report(peers_.at(peer->second), now);
    // One broadcast frame needs keys for all peers.
    unicast ? core_.want(peer->second, now) : core_.prepare(peer->second, now);
  }
  if (report_at_ <= now) {
    report_at_ = Instant::max();
    if (esp_ != nullptr) by_esp_ = esp_->packets();
    for (const auto& [key, peer] : peers_) report(peer, now);
  }
  core_.tick(now);
  settle();
}

void NodeTunnel::report(const Peer& peer, Instant now) {
  for (const uint32_t session : peer.sessions) {
    const SessionTraffic traffic = tunnel_->traffic(session);
    const auto found = by_esp_.find(session);
    const EspKeeper::Packets esp = found == by_esp_.end() ? EspKeeper::Packets{} : found->second;
    core_.note_traffic(peer.known.key, session,
                       {traffic.sent + esp.sent, traffic.received + esp.received}, now);
    report_at_ = std::min(report_at_, now + report_every_);
  }
}

void NodeTunnel::settle(const Message* cause) {
  // One may lead to others only by way of the core, not by being carried out.
  for (TunnelEffect& effect : core_.take_effects()) {
    const auto* packet = std::get_if<SendPacket>(&effect);
    packet != nullptr ? send(*packet, cause) : carry_out(effect);
  }
  const Instant sweep_at = tunnel_->side().streams.tick(clock_.now());
  const Instant next = std::min({core_.next_deadline(), report_at_, sweep_at});
  const std::lock_guard lock(inbox_guard_);
  const bool sooner = next < wake_at_;
  wake_at_ = next;
  if (sooner) came_.notify_one();
}

// A packet that is lost, here or on its way, is repeated by the side that needs an answer.
void NodeTunnel::send(const SendPacket& packet, const Message* cause) {
  SidePaths& side = tunnel_->side();
  const DatagramRun run{packet.packet, packet.packet.size()};
  const SocketAddress to = SocketAddress::of(packet.to);
  // A cookie answers a sender that has proven nothing yet.
  const bool answers = cause != nullptr && cause->from == packet.to;
  if (is_stream_address(packet.to)) {
    side.streams.send(packet.to, run, true, clock_.now());
  } else if (const std::optional<Ip> local = answers ? cause->side : side.sockets.local_for(to)) {
    side.sockets.send(*local, to, run);
  } else {
    (void)tunnel_->send(packet.to, packet.packet, packet.hops);
  }
}

void NodeTunnel::carry_out(TunnelEffect& effect) {
  if (const auto* keys = std::get_if<InstallKeys>(&effect)) {
    Peer& peer = peers_.at(keys->peer);
    const Status added =
        tunnel_->add_session({peer.number, keys->remote_lanes, keys->index, keys->remote_index,
                              keys->cipher, keys->receive, keys->send});
    SHOAL_CHECK(added.ok(), "the core names sessions by numbers that are free and in bounds");
    if (esp_ != nullptr && peer.known.address) {
      esp_->install({keys->peer, peer.known.address->ip, keys->index, keys->remote_index,
                     keys->esp_send, keys->esp_receive, keys->expires});
    }
    peer.sessions.insert(keys->index);
    if (on_keys_) on_keys_(keys->peer, KeyEvent::kHandshakeMessage);
    report_at_ = std::min(report_at_, clock_.now() + report_every_);
  } else if (const auto* use = std::get_if<UseKeys>(&effect)) {
    Peer& peer = peers_.at(use->peer);
    if (peer.current != use->index) {
      peer.keys_since = clock_.wall();
      ++handshakes_;
    }
    peer.current = use->index;
    peer.address = use->to;
    tunnel_->seal_with(use->index, use->to);
    if (esp_ != nullptr) esp_->use(use->index);
    if (on_keys_) on_keys_(use->peer, KeyEvent::kKeysInUse);
  } else if (const auto* revoked = std::get_if<RevokeKeys>(&effect)) {
    Peer& peer = peers_.at(revoked->peer);
    const SessionTraffic traffic = tunnel_->traffic(revoked->index);
    peer.add(traffic);
    all_peers_.add(traffic);
    tunnel_->remove_session(revoked->index);
    if (esp_ != nullptr) esp_->revoke(revoked->index);
    by_esp_.erase(revoked->index);
    peer.sessions.erase(revoked->index);
    if (peer.current == revoked->index) peer.current = 0;
    if (on_keys_ && peer.current == 0) on_keys_(revoked->peer, KeyEvent::kKeysGone);
  } else if (const auto* route = std::get_if<SetRelayRoute>(&effect)) {
    tunnel_->set_relay_route(*route);
  }
}

void NodeTunnel::set_peers(std::vector<TunnelPeer> peers) {
  const std::lock_guard lock(guard_);
  const Instant now = clock_.now();
  std::map<HostPort, std::vector<HostPort>> targets;
  for (const TunnelPeer& known : peers) {
    if (!known.tcp_ports.empty()) targets[dialed_stream_address(known.key)] = known.tcp_ports;
  }
  tunnel_->side().streams.set_targets(targets);
  std::set<PublicKey> named;
  bool changed = false;
  for (TunnelPeer& known : peers) {
    named.insert(known.key);
    const auto [it, added] = peers_.try_emplace(known.key);
    Peer& peer = it->second;
    if (!added && peer.known == known) continue;
    if (added) {
      peer.number = ++last_number_;
      numbers_[peer.number] = known.key;
      changed = true;
    }
    core_.set_peer(known, now);
    peer.known = std::move(known);
  }
  for (const auto& [key, peer] : peers_) {
    if (!named.contains(key)) core_.remove_peer(key, now);
  }
  settle();
  if (peers_.size() > named.size()) tunnel_->flush();
  for (auto it = peers_.begin(); it != peers_.end();) {
    if (named.contains(it->first)) {
      ++it;
      continue;
    }
    numbers_.erase(it->second.number);
    it = peers_.erase(it);
    changed = true;
  }
  if (changed) {
    for (const auto& [vni, forwarding] : forwarding_) forward(vni);
  }
  settle();
}

void NodeTunnel::set_role(const TunnelRole& role) {
  const std::lock_guard lock(guard_);
  core_.set_role(role, clock_.now());
  settle();
}

void NodeTunnel::set_side_sockets(const std::set<Ip>& wanted, std::vector<UniqueFd> added) {
  tunnel_->side().sockets.set(wanted, std::move(added));
}

void NodeTunnel::accept_stream(UniqueFd connection) {
  const std::lock_guard lock(guard_);
  tunnel_->side().streams.accept(std::move(connection), clock_.now());
  settle();
}

void NodeTunnel::check(const std::vector<PublicKey>& peers) {
  const std::lock_guard lock(guard_);
  const Instant now = clock_.now();
  for (const PublicKey& key : peers) core_.check(key, now);
  settle();
}

void NodeTunnel::renew(const std::vector<PublicKey>& peers) {
  const std::lock_guard lock(guard_);
  const Instant now = clock_.now();
  for (const PublicKey& key : peers) core_.renew(key, now);
  settle();
}

Status NodeTunnel::add_network(Vni vni, const NamespaceFd& space, const std::string& ifname,
                               size_t mtu) {
  const std::lock_guard lock(guard_);
  SHOAL_TRY(tunnel_->add_network(vni, space, ifname, mtu));
  if (forwarding_.contains(vni)) forward(vni);
  settle();
  return ok_status();
}

Status NodeTunnel::add_device(Vni vni, Tap tap, size_t mtu) {
  const std::lock_guard lock(guard_);
  SHOAL_TRY(tunnel_->add_device(vni, std::move(tap), mtu));
  if (forwarding_.contains(vni)) forward(vni);
  settle();
  return ok_status();
}

void NodeTunnel::remove_network(Vni vni) {
  const std::lock_guard lock(guard_);
  forwarding_.erase(vni);
  tunnel_->remove_network(vni);
}

void NodeTunnel::set_forwarding(Vni vni, Forwarding forwarding) {
  const std::lock_guard lock(guard_);
  forwarding_[vni] = std::move(forwarding);
  forward(vni);
  settle();
}

void NodeTunnel::change_hosts(Vni vni, const std::map<Mac, std::optional<PublicKey>>& changes) {
  const std::lock_guard lock(guard_);
  std::map<Mac, PublicKey>& hosts = forwarding_[vni].hosts;
  HostChanges told;
  for (const auto& [mac, key] : changes) {
    hosts.erase(mac);
    if (key) hosts.emplace(mac, *key);
    const auto peer = key ? peers_.find(*key) : peers_.end();
    std::optional<PeerNumber> number;
    if (peer != peers_.end()) number = peer->second.number;
    told.emplace_back(mac, number);
  }
  tunnel_->change_hosts(vni, told);
}

void NodeTunnel::change_peers(Vni vni, const PeerChanges<PublicKey>& changes) {
  const std::lock_guard lock(guard_);
  changes.apply_to(forwarding_[vni]);
  prepare(forwarding_[vni]);
  tunnel_->change_peers(vni,
                        {numbers_of(changes.removed), numbers_of(changes.added), changes.flooded});
  settle();
}

void NodeTunnel::prepare(const Forwarding& forwarding) {
  if (forwarding.peers.size() > kMaxPrepared) return;
  const Instant now = clock_.now();
  for (const PublicKey& key : forwarding.peers) {
    if (peers_.contains(key)) core_.prepare(key, now);
  }
}

std::set<PeerNumber> NodeTunnel::numbers_of(const std::set<PublicKey>& keys) const {
  std::set<PeerNumber> numbers;
  for (const PublicKey& key : keys) {
    const auto peer = peers_.find(key);
    if (peer != peers_.end()) numbers.insert(peer->second.number);
  }
  return numbers;
}

void NodeTunnel::forward(Vni vni) {
  const Forwarding& wanted = forwarding_.at(vni);
  prepare(wanted);
  TunnelForwarding told;
  told.peers = numbers_of(wanted.peers);
  for (const auto& [mac, key] : wanted.hosts) {
    const auto peer = peers_.find(key);
    if (peer != peers_.end()) told.hosts[mac] = peer->second.number;
  }
  for (const auto& [mac, keys] : wanted.groups) told.groups[mac] = numbers_of(keys);
  if (wanted.unlisted) told.unlisted = numbers_of(*wanted.unlisted);
  tunnel_->set_forwarding(vni, std::move(told));
}

TunnelStatus NodeTunnel::status() {
  const std::lock_guard lock(guard_);
  TunnelStatus status;
  Peer total = all_peers_;
  for (const auto& [key, peer] : peers_) {
    Peer all = peer;
    for (const uint32_t session : peer.sessions) {
      const SessionTraffic traffic = tunnel_->traffic(session);
      all.add(traffic);
      total.add(traffic);
    }
    TunnelPeerStatus& one = status.peers.emplace_back();
    one.key = key;
    one.unanswered_since = core_.keys().unanswered_since(key);
    one.address = peer.known.address;
    if (peer.current != 0) {
      one.address = peer.address;
      one.keys_since = peer.keys_since;
    }
    const TunnelCore::PathStatus path = core_.path(key);
    one.path = path.kind;
    if (path.kind == PathKind::kRelayed) one.relay = path.relay;
    if (path.relay && !one.relay) one.address = peer.known.address;
    one.rtt = path.rtt;
    one.over_tcp = path.over_tcp;
    one.max_datagram = core_.max_datagram(key);
    if (one.address && is_stream_address(*one.address)) one.address = peer.known.address;
    one.heard_at = core_.keys().heard_at(key);
    one.packets_sent = all.past.sent;
    one.packets_received = all.past.received;
    one.bytes_sent = all.past.bytes_sent;
    one.bytes_received = all.past.bytes_received;
  }
  status.traffic = total.past;
  status.handshakes = handshakes_;
  for (size_t i = 1; i < static_cast<size_t>(TunnelDrop::kCount); ++i) {
    const auto drop = static_cast<TunnelDrop>(i);
    status.dropped["handshake_" + std::string(to_string(drop))] = core_.keys().dropped(drop);
  }
  status.dropped["handshake_not_heard"] = not_heard_;
  const TunnelCounters counters = tunnel_->counters();
  status.dropped["replayed"] = counters.replayed;
  status.dropped["forged"] = counters.forged;
  status.dropped["unknown_session"] = counters.unknown;
  status.dropped["malformed"] = counters.malformed;
  status.dropped["foreign"] = counters.foreign;
  status.dropped["unreachable"] = counters.unreachable;
  status.dropped["too_large"] = counters.too_large;
  status.dropped["not_taken"] = counters.not_taken;
  status.dropped["handshake_malformed"] = core_.drops().malformed;
  status.dropped["relay_refused"] = core_.drops().refused;
  status.dropped["relay_rate_limited"] = core_.drops().rate_limited;
  status.dropped["relay_overloaded"] = counters.relay_overloaded;
  status.relayed_packets = counters.relayed;
  status.relayed_bytes = counters.relayed_bytes;
  if (const auto observed = core_.observed(); !observed.empty()) status.observed = observed.front();
  return status;
}

std::map<PublicKey, HostPort> NodeTunnel::unanswered(Instant since) {
  const std::lock_guard lock(guard_);
  std::map<PublicKey, HostPort> silent;
  for (const auto& [key, peer] : peers_) {
    if (core_.keys().unanswered_since(key).value_or(Instant::max()) > since) continue;
    const bool direct = peer.current != 0 && !core_.path(key).relay;
    silent.emplace(key, direct ? peer.address : peer.known.address.value_or(HostPort()));
  }
  return silent;
}

uint16_t NodeTunnel::port() const { return tunnel_->port(); }

size_t NodeTunnel::mtu(size_t path_mtu, Family underlay) { return tunnel_mtu(path_mtu, underlay); }

}  // namespace shoal::vxlan
