#include "vxlan/crypt/key_exchange.h"

#include <algorithm>

namespace shoal::vxlan {
namespace {

// Of the time between new keys. The initiator renews; the responder, if that did not happen. Not
// all in one moment.
constexpr int kSpread = 12;
constexpr int kResponderWaits = 6;
// Peers that are down hold their turns for a second each. The queue therefore has a limit, as a
// fraction of the same time, that leaves both nodes time to rekey before the keys expire.
constexpr int kLongestQueued = 6;
// A peer that answers, and has not said for so long that there is a NAT, sees none any more.
constexpr Duration kHiddenFor = 3 * KeyExchange::kBehindNat;

}  // namespace

KeyExchange::KeyExchange(const KeyPair& self, ByteView context, Rng& rng, Instant now,
                         WallTime wall, const TunnelTerms& terms, Duration rekey)
    : self_(self),
      context_(context.begin(), context.end()),
      rng_(rng),
      started_(now),
      wall_(wall),
      terms_(terms),
      rekey_(rekey),
      door_(self.public_key, rng) {}

KeyExchange::Session* KeyExchange::Peer::find(uint32_t index) {
  const auto it = std::ranges::find(sessions, index, &Session::index);
  return it == sessions.end() ? nullptr : &*it;
}

void KeyExchange::set_peer(const TunnelPeer& known, Instant now) {
  if (known.key == self_.public_key) return;
  Peer& peer = peers_[known.key];
  // Where a peer was heard counts for more than what was said before, not than what is said anew.
  if (known.address && !known.behind_nat &&
      (known.address != peer.known.address || peer.known.behind_nat)) {
    peer.address = known.address;
  }
  peer.known = known;
  peer.keep_alive_at = peer.is_kept_alive() ? now : Instant::max();
  arm(peer);
}

void KeyExchange::remove_peer(const PublicKey& key) {
  const auto it = peers_.find(key);
  if (it == peers_.end()) return;
  while (!it->second.sessions.empty()) revoke(it->second, it->second.sessions.back().index);
  end_attempt(it->second);
  deadlines_.erase(key);
  starting_.erase(key);
  peers_.erase(it);
}

void KeyExchange::want(const PublicKey& key, Instant now) {
  const auto it = peers_.find(key);
  if (it == peers_.end() || it->second.current != 0) return;
  start(it->second, now);
  arm(it->second);
}

void KeyExchange::prepare(const PublicKey& key, Instant now) {
  const auto it = peers_.find(key);
  if (it != peers_.end() && it->second.current == 0) renew(key, now);
}

void KeyExchange::renew(const PublicKey& key, Instant now) {
  const auto it = peers_.find(key);
  if (it == peers_.end()) return;
  start_in_turn(it->second, now);
  arm(it->second);
}

void KeyExchange::check(const PublicKey& key, Instant now) {
  const auto it = peers_.find(key);
  if (it == peers_.end()) return;
  Peer& peer = it->second;
  Session* current = peer.find(peer.current);
  if (current == nullptr) {
    start_in_turn(peer, now);
  } else if (current->ping_at == Instant::max()) {
    ping(peer, *current, now);
  }
  arm(peer);
}

std::optional<Bytes> KeyExchange::seal(const PublicKey& key, ByteView message) {
  const auto it = peers_.find(key);
  Session* current = it == peers_.end() ? nullptr : it->second.find(it->second.current);
  if (current == nullptr) return std::nullopt;
  return seal_message(current->remote_index, current->version, current->sent++, message,
                      current->send);
}

void KeyExchange::note_use(const PublicKey& key, Instant now) {
  const auto it = peers_.find(key);
  Session* current = it == peers_.end() ? nullptr : it->second.find(it->second.current);
  if (current == nullptr || std::exchange(current->used, true)) return;
  if (current->rekey_at == Instant::max()) renew(key, now);
}

bool KeyExchange::has_session(const PublicKey& key, uint32_t index) {
  const auto it = peers_.find(key);
  return it != peers_.end() && it->second.find(index) != nullptr;
}

bool KeyExchange::is_calling(const PublicKey& key) const {
  const auto it = peers_.find(key);
  return it != peers_.end() && (it->second.attempt || queued_.contains(key));
}

std::optional<Instant> KeyExchange::heard_at(const PublicKey& key) const {
  const auto it = peers_.find(key);
  return it == peers_.end() ? std::nullopt : it->second.heard_at;
}

bool KeyExchange::note_traffic(uint32_t index, const Traffic& traffic, Instant now) {
  Peer* peer = peer_of(index);
  Session* session = peer == nullptr ? nullptr : peer->find(index);
  if (session == nullptr) return false;
  const bool sent = traffic.sent > session->traffic.sent;
  const bool received = traffic.received > session->traffic.received;
  session->traffic = traffic;
  if (!sent && !received && traffic.sent < kRekeyPackets) return false;
  // When it was time for new keys, these had not been used.
  const bool overdue = !session->used && (sent || received) && session->rekey_at == Instant::max();
  session->used = session->used || sent || received;
  if (received) {
    // A record may have come from a relay, so its source says nothing about the peer.
    heard(*peer, *session, session->from, now);
  } else if (sent && session->ping_at == Instant::max()) {
    session->silent_since = std::min(session->silent_since, now);
    if (now - session->silent_since >= kSilence) ping(*peer, *session, now);
  }
  if ((overdue || traffic.sent >= kRekeyPackets) && index == peer->current) {
    start_in_turn(*peer, now);
  }
  arm(*peer);
  return sent || received;
}

void KeyExchange::tick(Instant now) {
  for (const PublicKey& key : deadlines_.take_due(now)) {
    Peer& peer = peers_.at(key);
    advance(peer, now);
    arm(peer);
  }
  start_queued(now);
}

Instant KeyExchange::next_deadline() const {
  if (!queued_.empty() && starting_.size() < kMaxStarting) return started_;
  return std::min(deadlines_.next(), queued_.next());
}

void KeyExchange::advance(Peer& peer, Instant now) {
  for (size_t i = peer.sessions.size(); i-- > 0;) {
    Session& session = peer.sessions[i];
    if (now < session.expires) continue;
    // The peer may keep its keys for longer, and would seal with them in vain.
    if (session.index == peer.current) send_control(peer, session, Control::kEnd);
    revoke(peer, session.index);
  }
  if (peer.attempt && peer.attempt->next_try <= now) {
    if (peer.attempt->give_up <= now) {
      end_attempt(peer);
    } else {
      send_initiation(peer, now);
    }
  }
  Session* current = peer.find(peer.current);
  if (current != nullptr) advance_current(peer, *current, now);
  if (peer.keep_alive_at <= now && peer.known.keep_alive == Duration::zero()) {
    keep_nat_open(peer, current, now);
  } else if (peer.keep_alive_at <= now) {
    peer.keep_alive_at = now + peer.known.keep_alive;
    if (current != nullptr) {
      send_control(peer, *current, Control::kPong);
    } else {
      start_in_turn(peer, now);
    }
  }
}

void KeyExchange::keep_nat_open(Peer& peer, Session* current, Instant now) {
  // Without keys it is for who is behind it to call.
  if (current == nullptr) peer.behind_nat = false;
  peer.keep_alive_at = peer.has_nat() ? now + kBehindNat : Instant::max();
  if (!peer.has_nat()) return;
  if (current == nullptr) return start(peer, now);
  if (current->ping_at == Instant::max()) ping(peer, *current, now);
  if (peer.behind_nat) send_control(peer, *current, Control::kHeardElsewhere);
}

void KeyExchange::advance_current(Peer& peer, Session& session, Instant now) {
  if (session.rekey_at <= now) {
    session.rekey_at = Instant::max();
    if (session.used || peer.is_kept_alive()) start_in_turn(peer, now);
  }
  if (session.ping_at <= now) {
    if (session.pings < kPings) {
      ping(peer, session, now);
    } else {
      session.ping_at = Instant::max();
      start(peer, now);
    }
  }
}

void KeyExchange::arm(const Peer& peer) {
  if (!peer.attempt || peer.attempt->tries > 1) starting_.erase(peer.known.key);
  Instant next = peer.keep_alive_at;
  if (peer.attempt) next = std::min(next, peer.attempt->next_try);
  for (const Session& session : peer.sessions) {
    next = std::min(next, session.expires);
    if (session.index == peer.current) next = std::min({next, session.rekey_at, session.ping_at});
  }
  if (next == Instant::max()) {
    deadlines_.erase(peer.known.key);
  } else {
    deadlines_.set(peer.known.key, next);
  }
}

std::optional<Instant> KeyExchange::unanswered_since(const PublicKey& key) const {
  const auto found = peers_.find(key);
  return found == peers_.end() ? std::nullopt : found->second.unanswered_since;
}

void KeyExchange::start(Peer& peer, Instant now) {
  if (!can_call(peer)) return;
  if (!peer.unanswered_since) peer.unanswered_since = now;
  queued_.erase(peer.known.key);
  starting_.insert(peer.known.key);
  peer.attempt.emplace();
  peer.attempt->give_up = now + kGiveUp;
  send_initiation(peer, now);
}

// The order is random, so that the nodes of a cluster do not all call the same peer first.
void KeyExchange::start_in_turn(Peer& peer, Instant now) {
  if (!can_call(peer) || queued_.contains(peer.known.key)) return;
  if (starting_.size() < kMaxStarting) return start(peer, now);
  const Duration longest = rekey_ / kLongestQueued;
  const Duration sooner(rng_.below(static_cast<uint64_t>(longest.count() / 2)));
  queued_.set(peer.known.key, now + longest - sooner);
}

void KeyExchange::start_queued(Instant now) {
  while (!queued_.empty() && (starting_.size() < kMaxStarting || queued_.next() <= now)) {
    for (const PublicKey& key : queued_.take_due(queued_.next())) {
      Peer& peer = peers_.at(key);
      start(peer, now);
      arm(peer);
    }
  }
}

void KeyExchange::send_initiation(Peer& peer, Instant now) {
  Attempt& attempt = *peer.attempt;
  indexes_.erase(attempt.index);
  attempt.index = draw_index(peer.known.key);
  attempt.forged = 0;
  attempt.cookie_came = false;
  const int doublings = std::min(attempt.tries++, 3);
  const Duration wait = std::min(kRetry * (1 << doublings), kLongestRetry);
  attempt.next_try = now + wait + Duration(rng_.below(static_cast<uint64_t>(wait.count() / 4)));

  // By turns where it was heard and where it is said to be: who passed its packets on from
  // elsewhere must not keep the two apart for good.
  const bool listed = attempt.tries % 2 == 0 && peer.known.address && !peer.known.behind_nat;
  attempt.to = listed ? *peer.known.address : peer.address.value_or(HostPort());

  const std::span<uint8_t> packet = attempt.packet;
  TunnelHeader{PacketType::kInitiation, attempt.index}.write(packet);
  attempt.noise.emplace(self_, peer.known.key, draw_ephemeral(), prologue_of(packet, context_));
  std::array<uint8_t, kInitiationPayload> payload{};
  put_number(std::span(payload).first(kTimestampSize), timestamp(now));
  terms_.write(std::span(payload).subspan(kTimestampSize));
  if (!attempt.noise->write(packet.subspan(kTunnelHeader, kInitiationNoise), payload)) {
    end_attempt(peer);  // no key of anybody
    return;
  }
  const bool cookie = peer.cookie && now < peer.cookie_until;
  seal_macs(packet, peer.known.key, cookie ? &*peer.cookie : nullptr);
  effects_.push_back(SendPacket{attempt.to, Bytes(packet.begin(), packet.end()), peer.known.key,
                                attempt.tries > 1});
}

void KeyExchange::end_attempt(Peer& peer) {
  if (peer.attempt) indexes_.erase(peer.attempt->index);
  peer.attempt.reset();
  queued_.erase(peer.known.key);
}

KeyExchange::Session& KeyExchange::install(Peer& peer, uint32_t index, uint32_t remote_index,
                                           const TunnelTerms& theirs, const SplitKeys& keys,
                                           Instant now) {
  if (peer.sessions.size() == kMostSessions) {
    const bool first = peer.sessions[0].index != peer.current;
    revoke(peer, peer.sessions[first ? 0 : 1].index);
  }
  Session& session = peer.sessions.emplace_back();
  session.index = index;
  session.remote_index = remote_index;
  session.version = std::min(terms_.max_version, theirs.max_version);
  session.send = crypto::derive_key(keys.send, "shoal tunnel control");
  session.receive = crypto::derive_key(keys.receive, "shoal tunnel control");
  session.created = now;
  session.expires = now + rekey_ * 3 / 2;
  session.rekey_at =
      now + rekey_ - Duration(rng_.below(static_cast<uint64_t>((rekey_ / kSpread).count())));
  effects_.push_back(InstallKeys{peer.known.key, index, remote_index, agreed_cipher(terms_, theirs),
                                 theirs.lanes, crypto::derive_key(keys.send, "shoal tunnel data"),
                                 crypto::derive_key(keys.receive, "shoal tunnel data"),
                                 derive_esp_key(keys.send), derive_esp_key(keys.receive),
                                 session.expires});
  return session;
}

void KeyExchange::use(Peer& peer, Session& session) {
  peer.current = session.index;
  effects_.push_back(UseKeys{peer.known.key, session.index, peer.address.value_or(HostPort())});
}

void KeyExchange::confirm(Peer& peer, Session& session) {
  session.confirmed = true;
  session.expires = session.created + rekey_ * 3 / 2;
  session.rekey_at = session.rekey_at + rekey_ / kResponderWaits;
  end_attempt(peer);  // what it was for is there
  use(peer, session);
}

void KeyExchange::revoke(Peer& peer, uint32_t index) {
  std::erase_if(peer.sessions, [&](const Session& session) { return session.index == index; });
  indexes_.erase(index);
  if (peer.current == index) peer.current = 0;
  effects_.push_back(RevokeKeys{peer.known.key, index});
}

void KeyExchange::heard(Peer& peer, Session& session, const Source& from, Instant now) {
  peer.heard_at = now;
  peer.unanswered_since.reset();
  session.pings = 0;
  session.ping_at = Instant::max();
  session.silent_since = Instant::max();
  const bool moved = from && peer.address != from;
  if (from) peer.address = session.from = from;
  // Path selection keeps the mappings of a peer that is known to be behind a NAT.
  const bool behind_nat = !peer.known.behind_nat && peer.known.address && peer.address &&
                          peer.known.address != peer.address;
  if (behind_nat != peer.behind_nat && peer.known.keep_alive == Duration::zero()) {
    peer.keep_alive_at = now;
  }
  peer.behind_nat = behind_nat;
  if (peer.hidden_at && now - *peer.hidden_at > kHiddenFor) peer.hidden_at.reset();
  if (!session.confirmed) {
    confirm(peer, session);
  } else if (Session* current = peer.find(peer.current); moved && current != nullptr) {
    use(peer, *current);
  }
}

void KeyExchange::doubt(Peer& peer, Instant now) {
  if (now < peer.doubt_at) return;
  peer.doubt_at = now + kSilence;
  Session* current = peer.find(peer.current);
  if (current == nullptr) {
    start(peer, now);
  } else if (current->ping_at == Instant::max()) {
    ping(peer, *current, now);
  }
}

void KeyExchange::ping(Peer& peer, Session& session, Instant now) {
  ++session.pings;
  session.ping_at = now + kPing;
  send_control(peer, session, Control::kPing);
}

uint32_t KeyExchange::draw_index(const PublicKey& owner) {
  for (;;) {
    const auto index = static_cast<uint32_t>(rng_.next() & kMaxSession);
    if (index != 0 && indexes_.try_emplace(index, owner).second) return index;
  }
}

KeyPair KeyExchange::draw_ephemeral() {
  crypto::SecretKey secret;
  rng_.fill(secret);
  return KeyPair::from_secret(secret);
}

uint64_t KeyExchange::timestamp(Instant now) {
  const auto time = static_cast<uint64_t>((wall_ + (now - started_)).nanoseconds);
  last_timestamp_ = std::max(last_timestamp_ + 1, time);
  return last_timestamp_;
}

}  // namespace shoal::vxlan
