// What comes from outside, in the order in which it costs: size, a keyed hash, an index, and only
// then a Diffie-Hellman operation. Until a packet has proven who sent it nothing is changed by it.
#include <algorithm>

#include "vxlan/crypt/key_exchange.h"

namespace shoal::vxlan {

TunnelDrop KeyExchange::receive(const HostPort& from, ByteView packet, Instant now, bool relayed) {
  const TunnelDrop drop = take(from, relayed ? Source() : from, packet, now);
  ++dropped_[static_cast<size_t>(drop)];
  return drop;
}

TunnelDrop KeyExchange::take(const HostPort& from, const Source& source, ByteView packet,
                             Instant now) {
  TunnelHeader header;
  const TunnelDrop drop = parse(packet, header);
  if (drop != TunnelDrop::kNone) return drop;
  switch (header.type) {
    case PacketType::kInitiation:
      return take_initiation(from, source, packet, now);
    case PacketType::kResponse:
      return take_response(source, header.index, packet, now);
    case PacketType::kCookie:
      return take_cookie(header.index, packet, now);
    case PacketType::kControl:
    case PacketType::kMessage:
      return take_control(source, header, packet, now);
  }
  return TunnelDrop::kNotOurs;
}

KeyExchange::Peer* KeyExchange::peer_of(uint32_t index) {
  const auto owner = indexes_.find(index);
  return owner == indexes_.end() ? nullptr : &peers_.at(owner->second);
}

TunnelDrop KeyExchange::take_initiation(const HostPort& from, const Source& source, ByteView packet,
                                        Instant now) {
  if (!door_.knows_us(packet, kInitiationSize - 2 * kMacSize)) return TunnelDrop::kMac;
  const TunnelDrop admitted = door_.admit(from, packet, now);
  if (admitted == TunnelDrop::kBusy) {
    effects_.push_back(SendPacket{from, door_.cookie(from, packet, now)});
  }
  if (admitted != TunnelDrop::kNone) return admitted;

  const ByteView message = packet.subspan(kTunnelHeader, kInitiationNoise);
  NoiseResponder noise(self_, prologue_of(packet, context_));
  const std::optional<PublicKey> key = noise.read_static(message);
  if (!key) return TunnelDrop::kForged;
  const auto found = peers_.find(*key);
  if (found == peers_.end()) return TunnelDrop::kUnknownPeer;
  std::array<uint8_t, kInitiationPayload> payload{};
  if (!noise.read_payload(message, payload)) return TunnelDrop::kForged;
  const auto theirs = TunnelTerms::read(ByteView(payload).subspan(kTimestampSize));
  const auto remote_index = static_cast<uint32_t>(number_at(packet, 4, kIndexSize));
  if (!theirs || remote_index > kMaxSession) return TunnelDrop::kForged;
  if (theirs->max_version < kOldestTunnelVersion) return TunnelDrop::kVersion;

  Peer& peer = found->second;
  const uint64_t timestamp = number_at(payload, 0, kTimestampSize);
  if (timestamp <= peer.newest) {
    // Somebody's copy; or the peer itself, started again with a clock that went back. Then it
    // cannot call, but be called.
    doubt(peer, now);
    arm(peer);
    return TunnelDrop::kReplayed;
  }
  peer.newest = timestamp;
  // Both called at once: the lower key's initiation is answered, the other forgotten. Only the
  // first one, as ours may not get through.
  if (peer.attempt && peer.attempt->tries == 1 && self_.public_key < *key) {
    peer.attempt->next_try = std::min(peer.attempt->next_try, now + kCrossed);
    arm(peer);
    return TunnelDrop::kCrossed;
  }

  const uint32_t index = draw_index(*key);
  std::array<uint8_t, kResponsePayload> own{};
  put_number(std::span(own).first(kIndexSize), index);
  terms_.write(std::span(own).subspan(kIndexSize));
  Bytes response(kResponseSize);
  const std::span<uint8_t> out = response;
  TunnelHeader{PacketType::kResponse, remote_index}.write(out);
  const auto keys = noise.write(out.subspan(kTunnelHeader, kResponseNoise), draw_ephemeral(), own);
  if (!keys) {
    indexes_.erase(index);
    return TunnelDrop::kForged;
  }
  const size_t mac_at = kResponseSize - kMacSize;
  const Mac16 sum = mac(mac1_key(*key), out.first(mac_at));
  std::copy(sum.begin(), sum.end(), out.begin() + mac_at);

  // An earlier initiation of this peer that it did not go on with is of no use any more.
  const auto waiting = std::ranges::find(peer.sessions, false, &Session::confirmed);
  if (waiting != peer.sessions.end()) revoke(peer, waiting->index);
  Session& session = install(peer, index, remote_index, *theirs, *keys, now);
  session.from = source;
  session.expires = now + kConfirmWithin;
  effects_.push_back(SendPacket{from, std::move(response)});
  arm(peer);
  return TunnelDrop::kNone;
}

TunnelDrop KeyExchange::take_response(const Source& source, uint32_t index, ByteView packet,
                                      Instant now) {
  if (!door_.knows_us(packet, kResponseSize - kMacSize)) return TunnelDrop::kMac;
  Peer* peer = peer_of(index);
  if (peer == nullptr || !peer->attempt || peer->attempt->index != index) {
    return TunnelDrop::kUnknownIndex;
  }
  Attempt& attempt = *peer->attempt;
  if (attempt.forged >= kMostForged && !doubtful_.allow(now)) return TunnelDrop::kRateLimited;
  std::array<uint8_t, kResponsePayload> payload{};
  const auto keys = attempt.noise->read(packet.subspan(kTunnelHeader, kResponseNoise), payload);
  const auto remote_index = static_cast<uint32_t>(number_at(payload, 0, kIndexSize));
  const auto theirs = TunnelTerms::read(ByteView(payload).subspan(kIndexSize));
  if (!keys || !theirs || remote_index > kMaxSession) {
    ++attempt.forged;
    return TunnelDrop::kForged;
  }
  if (theirs->max_version < kOldestTunnelVersion) return TunnelDrop::kVersion;
  peer->attempt.reset();  // its index becomes the session's
  peer->heard_at = now;
  if (source) peer->address = source;
  Session& session = install(*peer, index, remote_index, *theirs, *keys, now);
  session.from = source;
  session.confirmed = true;
  ping(*peer, session, now);  // before any frame: it tells the responder that the keys are held
  use(*peer, session);
  arm(*peer);
  return TunnelDrop::kNone;
}

TunnelDrop KeyExchange::take_cookie(uint32_t index, ByteView packet, Instant now) {
  Peer* peer = peer_of(index);
  if (peer == nullptr || !peer->attempt || peer->attempt->index != index) {
    return TunnelDrop::kUnknownIndex;
  }
  Attempt& attempt = *peer->attempt;
  if (attempt.cookie_came) return TunnelDrop::kReplayed;
  const ByteView mac1 = ByteView(attempt.packet).subspan(kInitiationSize - 2 * kMacSize, kMacSize);
  const std::optional<Mac16> cookie = open_cookie(packet, peer->known.key, mac1);
  if (!cookie) return TunnelDrop::kForged;
  attempt.cookie_came = true;
  peer->cookie = cookie;
  peer->cookie_until = now + Door::kCookieLife - std::chrono::seconds(5);
  seal_macs(attempt.packet, peer->known.key, &*cookie);
  effects_.push_back(SendPacket{attempt.to, Bytes(attempt.packet.begin(), attempt.packet.end()),
                                peer->known.key, attempt.tries > 1});
  return TunnelDrop::kNone;
}

TunnelDrop KeyExchange::take_control(const Source& source, const TunnelHeader& header,
                                     ByteView packet, Instant now) {
  const uint32_t index = header.index;
  Peer* peer = peer_of(index);
  Session* session = peer == nullptr ? nullptr : peer->find(index);
  if (session == nullptr) return TunnelDrop::kUnknownIndex;
  if (header.version != session->version) return TunnelDrop::kVersion;
  const uint64_t counter = number_at(packet, kTunnelHeader, kCounterSize);
  if (session->seen.seen(counter)) return TunnelDrop::kReplayed;
  if (header.type == PacketType::kMessage) {
    std::optional<Bytes> message = open_message(packet, session->receive);
    if (!message) return TunnelDrop::kForged;
    session->seen.mark(counter);
    // A probe tries an address. Only its reply proves that the address works.
    heard(*peer, *session, std::nullopt, now);
    effects_.push_back(MessageCame{peer->known.key, *std::move(message)});
    arm(*peer);
    return TunnelDrop::kNone;
  }
  const std::optional<uint8_t> what = open_control(packet, session->receive);
  if (!what) return TunnelDrop::kForged;
  session->seen.mark(counter);
  if (*what == static_cast<uint8_t>(Control::kEnd)) {
    revoke(*peer, index);
  } else {
    heard(*peer, *session, source, now);
    if (*what == static_cast<uint8_t>(Control::kPing)) {
      send_control(*peer, *session, Control::kPong);
    } else if (*what == static_cast<uint8_t>(Control::kHeardElsewhere)) {
      peer->hidden_at = now;
      peer->keep_alive_at = std::min(peer->keep_alive_at, now + kBehindNat);
    }
  }
  arm(*peer);
  return TunnelDrop::kNone;
}

void KeyExchange::send_control(Peer& peer, Session& session, Control what) {
  Bytes packet = seal_control(session.remote_index, session.version, session.sent++,
                              static_cast<uint8_t>(what), session.send);
  effects_.push_back(
      SendPacket{peer.address.value_or(HostPort()), std::move(packet), peer.known.key});
}

}  // namespace shoal::vxlan
