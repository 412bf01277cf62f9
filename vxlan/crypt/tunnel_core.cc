#include "vxlan/crypt/tunnel_core.h"

#include <algorithm>
#include <utility>

namespace shoal::vxlan {
namespace {

// Envelopes wait for a handshake with their next hop, but not until their sender repeats them.
constexpr size_t kMaxWaitingEnvelopes = 16;
constexpr Duration kEnvelopeWaits = std::chrono::seconds(1);
// The copies of a handshake packet arrive within this time of each other.
constexpr Duration kCopiesFollow = std::chrono::seconds(2);
// The first hop is this node's router, which forwards the packet. The second drops it.
constexpr uint8_t kHopsToOpenNat = 2;

std::optional<TunnelHeader> header_of(ByteView packet) {
  TunnelHeader header;
  if (parse(packet, header) != TunnelDrop::kNone) return std::nullopt;
  return header;
}

bool has_type(ByteView packet, PacketType type) {
  const auto header = header_of(packet);
  return header && header->type == type;
}

bool is_usable_relay(const TunnelPeer& peer) {
  return peer.relay && !peer.behind_nat && peer.address;
}

}  // namespace

TunnelCore::TunnelCore(const KeyPair& self, ByteView context, const HostPort& local, Rng& rng,
                       Instant now, WallTime wall, const TunnelTerms& terms, Duration rekey)
    : self_(self.public_key), local_(local), keys_(self, context, rng, now, wall, terms, rekey) {}

void TunnelCore::set_role(const TunnelRole& role, Instant now) {
  if (std::exchange(role_, role) == role) return;
  if (!role.relay) table_.clear();
  configure_all(now);
  settle(now);
}

void TunnelCore::set_peer(const TunnelPeer& known, Instant now) {
  if (known.key == self_) return;
  Peer& peer = peers_[known.key];
  peer.known = known;
  const bool relays_changed = is_usable_relay(known) ? all_relays_.insert(known.key).second
                                                     : all_relays_.erase(known.key) != 0;
  relays_changed ? configure_all(now) : configure(peer, now);
  settle(now);
}

void TunnelCore::remove_peer(const PublicKey& key, Instant now) {
  keys_.remove_peer(key);
  carry_out(keys_.take_effects(), nullptr, now);
  table_.remove_member(key);
  peers_.erase(key);
  if (all_relays_.erase(key) != 0) configure_all(now);
  settle(now);
}

void TunnelCore::configure(Peer& peer, Instant now) {
  TunnelPeer known = peer.known;
  // A relay can reach this node only through a tunnel that this node keeps open.
  if (role_.behind_nat && std::ranges::count(relays_, known.key) != 0) {
    known.keep_alive = PathSelector::kKeepAlive;
  }
  keys_.set_peer(known, now);
  if (!peer.paths) return;
  peer.paths->configure(settings_of(peer), now);
  touched_.insert(known.key);
}

void TunnelCore::configure_all(Instant now) {
  relays_.assign(all_relays_.begin(), all_relays_.end());
  relays_.resize(std::min(relays_.size(), kMaxRelays));
  keys_.set_has_relays(!relays_.empty());
  for (auto& [key, peer] : peers_) configure(peer, now);
}

PathSelector::Settings TunnelCore::settings_of(const Peer& peer) const {
  PathSelector::Settings settings;
  if (!peer.known.behind_nat) {
    settings.listed = peer.known.address;
    settings.also_listed = peer.known.other_addresses;
  }
  if (!peer.known.tcp_ports.empty()) settings.stream = dialed_stream_address(peer.known.key);
  settings.relays = relays_;
  settings.behind_nat = role_.behind_nat;
  settings.peer_is_relay = std::erase(settings.relays, peer.known.key) != 0;
  return settings;
}

TunnelCore::Peer* TunnelCore::find(const PublicKey& key) {
  const auto found = peers_.find(key);
  return found == peers_.end() ? nullptr : &found->second;
}

// The peer is needed for its own sake, so its handshakes may use any path.
TunnelCore::Peer* TunnelCore::demand(const PublicKey& key) {
  Peer* const peer = find(key);
  if (peer != nullptr) peer->direct_only = false;
  if (peer != nullptr && peer->paths) touched_.insert(key);
  return peer;
}

void TunnelCore::want(const PublicKey& key, Instant now) {
  if (Peer* peer = demand(key); peer != nullptr && peer->paths) peer->paths->note_traffic(now);
  keys_.want(key, now);
  settle(now);
}

void TunnelCore::prepare(const PublicKey& key, Instant now) {
  demand(key);
  keys_.prepare(key, now);
  settle(now);
}

void TunnelCore::renew(const PublicKey& key, Instant now) {
  demand(key);
  keys_.renew(key, now);
  settle(now);
}

void TunnelCore::check(const PublicKey& key, Instant now) {
  if (Peer* peer = demand(key); peer != nullptr && peer->paths) {
    peer->paths->note_traffic(now);
  } else {
    keys_.check(key, now);
  }
  settle(now);
}

void TunnelCore::note_traffic(const PublicKey& key, uint32_t index, Traffic traffic, Instant now) {
  Peer* const peer = find(key);
  if (peer == nullptr) return;
  if (keys_.note_traffic(index, traffic, now) && peer->paths) demand(key)->paths->note_traffic(now);
  settle(now);
}

bool TunnelCore::receive(const HostPort& from, ByteView packet, Instant now) {
  const bool authentic = take({{std::nullopt, from}, {}}, from, packet, now);
  settle(now);
  return authentic;
}

bool TunnelCore::take(const Origin& origin, const HostPort& from, ByteView packet, Instant now) {
  const bool handshake =
      has_type(packet, PacketType::kInitiation) || has_type(packet, PacketType::kResponse);
  if (handshake && take_copy(origin, packet, now)) return false;
  const bool relayed = origin.path.relay.has_value();
  const TunnelDrop drop = keys_.receive(from, packet, now, relayed);
  std::vector<KeyEffect> effects = keys_.take_effects();
  if (handshake && (role_.relay || !relays_.empty()) &&
      (drop == TunnelDrop::kNone || drop == TunnelDrop::kCrossed)) {
    const Bytes key(packet.begin(), packet.end());
    Accepted& accepted = accepted_[key];
    accepted.by_udp = origin.path.is_direct_udp();
    accepted_until_.set(key, now + kCopiesFollow);
    for (const KeyEffect& effect : effects) {
      const auto* sent = std::get_if<SendPacket>(&effect);
      if (sent != nullptr && !sent->peer) accepted.response = sent->packet;
    }
  }
  carry_out(std::move(effects), &origin, now);
  return drop == TunnelDrop::kNone && !has_type(packet, PacketType::kCookie);
}

// A copy is no replay. It is answered again, because the first path may work in one direction only.
bool TunnelCore::take_copy(const Origin& origin, ByteView packet, Instant now) {
  if (accepted_.empty()) return false;
  const auto found = accepted_.find(Bytes(packet.begin(), packet.end()));
  if (found == accepted_.end()) return false;
  const Accepted& accepted = found->second;
  if (origin.path.is_direct_udp()) return !accepted.by_udp;
  if (!accepted.response.empty()) send(origin.peer, origin.path, accepted.response, now);
  return true;
}

void TunnelCore::take_message(Peer& peer, const TunnelPath& path, ByteView bytes, Instant now) {
  std::optional<TunnelMessage> message = decode_message(bytes);
  if (!message || (path.relay && std::holds_alternative<RelayEnvelope>(*message))) {
    ++drops_.malformed;
    return;
  }
  if (!peer.paths) return;
  touched_.insert(peer.known.key);
  if (const auto* reply = std::get_if<PathReply>(&*message)) {
    peer.paths->take_reply(*reply, now);
    return;
  }
  if (const auto* sized = std::get_if<SizeProbe>(&*message)) {
    return take_size_probe(peer, path, *sized, now);
  }
  peer.paths->heard(path, now);
  if (const auto* probe = std::get_if<PathProbe>(&*message)) {
    PathReply reply{*probe, {}};
    if (path.is_direct_udp()) reply.observed = path.address;
    send_message(peer, path, reply, now);
  } else if (auto* offer = std::get_if<AddressOffer>(&*message)) {
    take_offer(peer, path, std::move(*offer), now);
  } else if (auto& envelope = std::get<RelayEnvelope>(*message); !envelope.from_relay) {
    forward(peer, path.address, std::move(envelope), now);
  } else if (all_relays_.contains(peer.known.key)) {
    take({{peer.known.key, {}}, envelope.peer}, path.address, envelope.packet, now);
  } else {
    ++drops_.refused;
  }
}

void TunnelCore::take_offer(Peer& peer, const TunnelPath& path, AddressOffer offer, Instant now) {
  std::erase_if(offer.addresses, [this](const AddressOffer::Address& offered) {
    const Ip& ip = offered.address.ip;
    return ip.family() != local_.ip.family() || ip.is_unspecified() || ip.is_loopback() ||
           ip.is_multicast() || ip.is_link_local() || offered.address.port == 0 ||
           offered.address == local_ || is_stream_address(offered.address);
  });
  peer.paths->take_offer(offer, now);
  if (!offer.is_answer) send_message(peer, path, own_offer(true), now);
}

// A stream, or fragments, may bring a probe that is too large for this node's own overlays.
void TunnelCore::take_size_probe(Peer& peer, const TunnelPath& path, SizeProbe probe, Instant now) {
  if (std::exchange(probe.is_reply, true)) return peer.mtu.take_reply(probe.search, probe.size);
  if (role_.max_datagram != 0 && probe.size > role_.max_datagram) return;
  send_message(peer, path, probe, now);
}

void TunnelCore::forward(Peer& source, const HostPort& from, RelayEnvelope envelope, Instant now) {
  Peer* const destination = find(envelope.peer);
  if (!role_.relay || destination == nullptr || destination == &source) {
    ++drops_.refused;
    return;
  }
  if (!source.forwarded.allow(now)) {
    ++drops_.rate_limited;
    return;
  }
  if (const auto header = header_of(envelope.packet);
      header && header->type == PacketType::kMessage) {
    // A probe must not pass without a route, because its reply tells the source to send records.
    const auto& to = destination->direct;
    if (!to || !table_.bind({source.known.key, from}, header->index, {envelope.peer, *to}, now)) {
      ++drops_.refused;
      if (destination->session == 0) send_envelope(*destination, {}, now);
      return;
    }
    emit_routes();
  }
  envelope.from_relay = true;
  envelope.peer = source.known.key;
  send_envelope(*destination, encode_message(envelope), now);
}

void TunnelCore::tick(Instant now) {
  keys_.tick(now);
  table_.tick(now);
  for (const Bytes& packet : accepted_until_.take_due(now)) accepted_.erase(packet);
  for (const PublicKey& key : deadlines_.take_due(now)) touched_.insert(key);
  settle(now);
}

Instant TunnelCore::next_deadline() const {
  return std::min(
      {keys_.next_deadline(), deadlines_.next(), table_.next_deadline(), accepted_until_.next()});
}

void TunnelCore::settle(Instant now) {
  for (;;) {
    if (std::vector<KeyEffect> effects = keys_.take_effects(); !effects.empty()) {
      carry_out(std::move(effects), nullptr, now);
    } else if (!touched_.empty()) {
      Peer* const peer = find(touched_.extract(touched_.begin()).value());
      if (peer != nullptr && peer->paths) run_selector(*peer, now);
    } else {
      break;
    }
  }
  emit_routes();
}

void TunnelCore::emit_routes() {
  for (const SetRelayRoute& route : table_.take_changes()) effects_.emplace_back(route);
}

void TunnelCore::carry_out(std::vector<KeyEffect> effects, const Origin* origin, Instant now) {
  // The ping that confirms new keys precedes them, and already needs their path.
  for (const KeyEffect& effect : effects) {
    if (const auto* keys = std::get_if<InstallKeys>(&effect);
        keys != nullptr && origin != nullptr) {
      peers_.at(keys->peer).handshake_path = origin->path;
    }
    if (const auto* use = std::get_if<UseKeys>(&effect)) adopt_keys(*use, origin, now);
  }
  for (KeyEffect& effect : effects) {
    if (auto* packet = std::get_if<SendPacket>(&effect)) {
      if (packet->peer) {
        route(peers_.at(*packet->peer), *packet, now);
      } else if (origin != nullptr) {
        send(origin->peer, origin->path, std::move(packet->packet), now);
      }
    } else if (auto* keys = std::get_if<InstallKeys>(&effect)) {
      effects_.emplace_back(std::move(*keys));
    } else if (const auto* revoked = std::get_if<RevokeKeys>(&effect)) {
      Peer& peer = peers_.at(revoked->peer);
      if (peer.session == revoked->index) adopt_keys({revoked->peer, 0, {}}, nullptr, now);
      effects_.emplace_back(*revoked);
    } else if (const auto* came = std::get_if<MessageCame>(&effect);
               came != nullptr && origin != nullptr) {
      take_message(peers_.at(came->peer), origin->path, came->message, now);
    }
  }
}

// An index of 0 means that the peer has no current session any more.
void TunnelCore::adopt_keys(const UseKeys& use, const Origin* origin, Instant now) {
  Peer& peer = peers_.at(use.peer);
  const bool changed = std::exchange(peer.session, use.index) != use.index;
  if (!keys_.has_session(use.peer, use.index)) {
    peer.paths.reset();
    peer.sealing.reset();
    deadlines_.erase(use.peer);
    set_direct(peer, std::nullopt);
    return;
  }
  const TunnelPath& path = origin != nullptr ? origin->path : peer.handshake_path;
  if (!peer.paths) {
    peer.paths.emplace(settings_of(peer), path, now);
  } else if (changed) {
    peer.paths->keys_changed(path, now);
  } else if (origin != nullptr) {
    peer.paths->heard(path, now);
  }
  touched_.insert(use.peer);
}

void TunnelCore::run_selector(Peer& peer, Instant now) {
  const PublicKey& key = peer.known.key;
  PathSelector& paths = *peer.paths;
  const PathSelector::Actions actions = paths.tick(now);
  const TunnelPath path = paths.current();
  set_direct(peer, path.relay ? std::nullopt : std::optional(path.address));
  for (const PathSelector::Probe& probe : actions.probes) {
    if (!probe.opens_nat) {
      send_message(peer, probe.path, probe.message, now);
    } else if (auto sealed = keys_.seal(key, encode_message(probe.message))) {
      effects_.emplace_back(SendPacket{
          .to = probe.path.address, .packet = *std::move(sealed), .hops = kHopsToOpenNat});
    }
  }
  if (actions.offer) send_message(peer, path, own_offer(false), now);
  if (actions.handshake) keys_.renew(key, now);
  for (Waiting& waiting : std::exchange(peer.envelopes, {})) {
    if (now - waiting.since < kEnvelopeWaits) send_envelope(peer, std::move(waiting.message), now);
  }
  // Until a relay knows the new session, records keep using the previous one.
  const Peer* const next_hop = path.relay ? find(*path.relay) : &peer;
  if (next_hop != nullptr && next_hop->direct && paths.carries_records()) {
    const UseKeys use{key, peer.session, *next_hop->direct};
    if (std::exchange(peer.sealing, use) != use) effects_.emplace_back(use);
  }
  run_mtu_search(peer, paths, now);
  deadlines_.set(key, std::min(paths.next_deadline(), peer.mtu.next_deadline()));
}

void TunnelCore::run_mtu_search(Peer& peer, const PathSelector& paths, Instant now) {
  const TunnelPath path = paths.current();
  const auto takes_probes = [this](const Peer* each) {
    return each != nullptr && keys_.has_session(each->known.key, each->session);
  };
  if (!takes_probes(&peer) || (path.relay && !takes_probes(find(*path.relay)))) {
    return peer.mtu.path_changed();
  }
  if (std::exchange(peer.measured_path, path) != path) peer.mtu.path_changed();
  if (paths.answered_at(now)) {
    const size_t limit = std::min(role_.max_datagram, kMaxTunnelPacket);
    peer.mtu.path_answered(limit, paths.rtt().value_or(Duration()), now);
  }
  const size_t fixed =
      SizeProbe::kUnpadded + kMessageOverhead + (path.relay ? kEnvelopeOverhead : 0);
  for (const size_t size : peer.mtu.tick(now)) {
    const SizeProbe probe{false, peer.mtu.search(), static_cast<uint16_t>(size), size - fixed};
    send_message(peer, path, probe, now);
  }
}

void TunnelCore::set_direct(Peer& peer, const std::optional<HostPort>& address) {
  const std::optional<HostPort> before = std::exchange(peer.direct, address);
  if (before && before != address) table_.move(peer.known.key, address);
}

void TunnelCore::route(Peer& peer, const SendPacket& packet, Instant now) {
  const bool initiation = has_type(packet.packet, PacketType::kInitiation);
  const bool has_address = packet.to.port != 0;
  const bool up = peer.paths && peer.paths->is_up();
  std::vector<TunnelPath> paths;
  const auto add = [&paths](const TunnelPath& path) {
    if (std::ranges::count(paths, path) == 0) paths.push_back(path);
  };
  if (peer.paths) add(peer.paths->current());
  if (initiation && (!up || packet.retry)) {
    const bool unlikely = peer.known.behind_nat || !has_address;
    const bool by_relay = !peer.direct_only && (packet.retry || unlikely || peer.paths);
    for (const PublicKey& relay : relays_) {
      if (by_relay && relay != peer.known.key) add({relay, {}});
    }
    // A packet to an expired mapping could keep the peer's router from opening it again.
    if (has_address && (packet.retry || !unlikely || paths.empty())) add({{}, packet.to});
    for (const HostPort& address : peer.known.other_addresses) {
      if (packet.retry || !peer.known.behind_nat) add({{}, address});
    }
    if (const auto stream = settings_of(peer).stream; stream && packet.retry) add({{}, *stream});
  } else if (!peer.paths && has_address) {
    add({{}, packet.to});
  }
  for (const TunnelPath& path : paths) send(peer.known.key, path, packet.packet, now);
}

void TunnelCore::send(const PublicKey& to, const TunnelPath& path, Bytes packet, Instant now) {
  if (!path.relay) {
    effects_.emplace_back(SendPacket{.to = path.address, .packet = std::move(packet)});
  } else if (all_relays_.contains(*path.relay)) {
    send_envelope(peers_.at(*path.relay),
                  encode_message(RelayEnvelope{false, to, std::move(packet)}), now);
  }
}

void TunnelCore::send_message(Peer& peer, const TunnelPath& path, const TunnelMessage& message,
                              Instant now) {
  auto sealed = keys_.seal(peer.known.key, encode_message(message));
  if (sealed) send(peer.known.key, path, *std::move(sealed), now);
}

// An empty message only requests keys.
void TunnelCore::send_envelope(Peer& next_hop, Bytes message, Instant now) {
  const PublicKey& key = next_hop.known.key;
  if (next_hop.session == 0) {
    std::vector<Waiting>& waiting = next_hop.envelopes;
    if (waiting.size() == kMaxWaitingEnvelopes) waiting.erase(waiting.begin());
    if (!message.empty()) waiting.push_back({std::move(message), now});
    if (next_hop.known.behind_nat || keys_.is_calling(key)) return;
    next_hop.direct_only = true;
    keys_.want(key, now);
    return;
  }
  if (!next_hop.paths) return;  // It speaks version 1.
  keys_.note_use(key, now);
  next_hop.paths->note_traffic(now);
  deadlines_.set(key, std::min(next_hop.paths->next_deadline(), next_hop.mtu.next_deadline()));
  const TunnelPath& path = next_hop.paths->current();
  if (path.relay) return;
  if (auto sealed = keys_.seal(key, message)) {
    effects_.emplace_back(SendPacket{.to = path.address, .packet = *std::move(sealed)});
  }
}

AddressOffer TunnelCore::own_offer(bool is_answer) const {
  AddressOffer offer{is_answer, {}};
  if (role_.behind_nat) offer.addresses.push_back({local_, true});
  for (const HostPort& address : observed()) {
    if (address != local_ && offer.addresses.size() < AddressOffer::kMaxAddresses) {
      offer.addresses.push_back({address, false});
    }
  }
  return offer;
}

std::vector<HostPort> TunnelCore::observed() const {
  std::vector<HostPort> addresses;
  for (const PublicKey& relay : relays_) {
    const std::optional<PathSelector>& paths = peers_.at(relay).paths;
    if (!paths || !paths->is_up() || !paths->current().is_direct_udp()) continue;
    const std::optional<HostPort>& seen = paths->observed();
    if (seen && std::ranges::count(addresses, *seen) == 0) addresses.push_back(*seen);
  }
  return addresses;
}

TunnelCore::PathStatus TunnelCore::path(const PublicKey& key) const {
  const auto found = peers_.find(key);
  if (found == peers_.end() || found->second.session == 0) return {};
  const std::optional<PathSelector>& paths = found->second.paths;
  if (!paths) return {keys_.unanswered_since(key) ? PathKind::kNone : PathKind::kDirect, {}, {}};
  const std::optional<PublicKey>& relay = paths->current().relay;
  if (!paths->is_up()) return {PathKind::kNone, relay, {}};
  const std::optional<UseKeys>& sealing = found->second.sealing;
  return {relay ? PathKind::kRelayed : PathKind::kDirect, relay, paths->rtt(),
          sealing && is_stream_address(sealing->to)};
}

std::optional<size_t> TunnelCore::max_datagram(const PublicKey& key) const {
  return peers_.contains(key) ? peers_.at(key).mtu.found() : std::nullopt;
}

}  // namespace shoal::vxlan
