// TunnelWorld: nodes that agree on keys and send each other frames, in virtual time, over a network
// that loses, delays, repeats and lets anybody listen. Frames travel in real records.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <queue>
#include <string>
#include <vector>

#include "base/ports/ports.h"
#include "vxlan/crypt/evp_aead.h"
#include "vxlan/crypt/key_exchange.h"

namespace shoal::vxlan {

inline constexpr std::string_view kTunnelContext = "a cluster";

struct SentPacket {
  HostPort from;
  HostPort to;
  Bytes packet;

  bool is_record() const { return parse_record(packet).has_value(); }
  bool is(PacketType type) const {
    TunnelHeader header;
    return parse(packet, header) == TunnelDrop::kNone && header.type == type;
  }
};

// Has a packet be of another session, as far as anybody can tell from outside.
inline void readdress(Bytes& packet, uint32_t session) {
  const bool record = parse_record(packet).has_value();
  put_number(std::span(packet).subspan(record ? 1 : 4, record ? 3 : kIndexSize), session);
}

// The data path of one session, with one lane.
class RecordPath {
 public:
  explicit RecordPath(const InstallKeys& keys)
      : sealing_(keys.cipher, keys.send, EvpAead::Use::kSeal),
        opening_(keys.cipher, keys.receive, EvpAead::Use::kOpen),
        sealer_(sealing_, 0, keys.remote_index) {}

  Bytes seal(std::string_view frame) {
    constexpr std::array<uint8_t, kTrailer> kTail{};
    Bytes record(frame.size() + kTail.size() + kSealing);
    sealer_.seal({as_bytes(frame), kTail}, record.data());
    ++traffic.sent;
    return record;
  }
  TunnelDrop open(ByteView record, std::string& frame) {
    const auto header = parse_record(record);
    Bytes out(record.size() - kSealing);
    if (header->lane != 0) return TunnelDrop::kForged;
    switch (open_record(opening_, seen_, *header, record, out.data())) {
      case RecordVerdict::kOpened:
        break;
      case RecordVerdict::kReplayed:
        return TunnelDrop::kReplayed;
      case RecordVerdict::kForged:
        return TunnelDrop::kForged;
    }
    ++traffic.received;
    frame = as_text(ByteView(out).first(out.size() - kTrailer));
    return TunnelDrop::kNone;
  }

  Traffic traffic;

 private:
  EvpAead sealing_;
  EvpAead opening_;
  RecordSealer sealer_;
  ReplayWindow seen_;
};

// An initiation as its sender likes it, with all that a listener can compute put right.
inline Bytes make_initiation(const KeyPair& self, const PublicKey& to, uint32_t index,
                             uint64_t time, const KeyPair& ephemeral) {
  Bytes packet(kInitiationSize);
  const std::span<uint8_t> out = packet;
  TunnelHeader{PacketType::kInitiation, index}.write(out);
  std::array<uint8_t, kInitiationPayload> payload{};
  put_number(std::span(payload).first(kTimestampSize), time);
  TunnelTerms{}.write(std::span(payload).subspan(kTimestampSize));
  NoiseInitiator noise(self, to, ephemeral, prologue_of(out, as_bytes(kTunnelContext)));
  SHOAL_CHECK(noise.write(out.subspan(kTunnelHeader, kInitiationNoise), payload), "a real key");
  seal_macs(out, to, nullptr);
  return packet;
}

class TunnelWorld;

class TunnelNode {
 public:
  // The same `number` is the same identity.
  TunnelNode(TunnelWorld& world, uint8_t number, WallTime wall = {1'700'000'000'000'000'000},
             const TunnelTerms& terms = {1, Cipher::kAes256Gcm},
             Duration rekey = KeyExchange::kRekey);

  static KeyPair identity(uint8_t number) {
    crypto::Key secret{};
    secret.fill(number);
    return KeyPair::from_secret(secret);
  }
  static HostPort address_of(uint8_t number) { return {Ip::v4(0xc0000200U + number), 4790}; }

  const PublicKey& key() const { return self_.public_key; }
  void meet(const TunnelNode& other, Duration keep_alive = {});
  // False when there are no keys yet; they are wanted then.
  bool send(const TunnelNode& to, std::string_view frame);
  // The packet of a frame, not sent.
  Bytes sealed(const TunnelNode& to, std::string_view frame);
  TunnelDrop take(const HostPort& from, Bytes packet);
  void settle();  // carries out what the core wants

  bool ready(const TunnelNode& peer) const { return current.contains(peer.key()); }

  HostPort address;
  std::vector<std::string> frames;  // that came
  std::map<uint32_t, RecordPath> sessions;
  std::map<PublicKey, UseKeys> current;
  size_t installed = 0;
  std::vector<Cipher> ciphers;  // of the sessions that were installed

 private:
  TunnelWorld& world_;
  KeyPair self_;
  SeededRng rng_;

 public:
  KeyExchange core;
};

class TunnelWorld {
 public:
  explicit TunnelWorld(uint64_t seed = 1) : rng_(seed) {}

  Instant now() const { return now_; }
  uint64_t draw() { return rng_.next(); }
  void join(TunnelNode& node) { nodes_[node.address] = &node; }
  void leave(const TunnelNode& node) { nodes_.erase(node.address); }

  void post(SentPacket sent) {
    heard.push_back(sent);
    if (rng_.below(100) < loss_percent || (lose && lose(sent))) return;
    const int copies = rng_.below(100) < repeat_percent ? 2 : 1;
    for (int i = 0; i < copies; ++i) {
      const Duration late(jitter.count() == 0 ? 0
                                              : rng_.below(static_cast<uint64_t>(jitter.count())));
      under_way_.push({now_ + delay + late, ++posted_, sent});
    }
  }
  // Until nothing is under way any more, or so long.
  void run(Duration duration) {
    const Instant end = now_ + duration;
    for (;;) {
      Instant next = under_way_.empty() ? Instant::max() : under_way_.top().at;
      for (const auto& [address, node] : nodes_) next = std::min(next, node->core.next_deadline());
      if (next > end) break;
      now_ = std::max(now_, next);
      step();
    }
    now_ = end;
  }

  Duration delay = std::chrono::milliseconds(5);
  Duration jitter{};
  uint64_t loss_percent = 0;
  uint64_t repeat_percent = 0;
  std::function<bool(const SentPacket&)> lose;
  std::vector<SentPacket> heard;  // what a listener has, in order

 private:
  struct UnderWay {
    Instant at;
    uint64_t number;
    SentPacket sent;

    friend bool operator<(const UnderWay& a, const UnderWay& b) {
      return std::pair(a.at, a.number) > std::pair(b.at, b.number);
    }
  };

  void step() {
    while (!under_way_.empty() && under_way_.top().at <= now_) {
      const SentPacket sent = under_way_.top().sent;
      under_way_.pop();
      const auto node = nodes_.find(sent.to);
      if (node != nodes_.end()) node->second->take(sent.from, sent.packet);
    }
    for (const auto& [address, node] : nodes_) {
      if (node->core.next_deadline() > now_) continue;
      node->core.tick(now_);
      node->settle();
    }
  }

  SeededRng rng_;
  Instant now_{1'000'000'000};
  uint64_t posted_ = 0;
  std::map<HostPort, TunnelNode*> nodes_;
  std::priority_queue<UnderWay> under_way_;
};

inline TunnelNode::TunnelNode(TunnelWorld& world, uint8_t number, WallTime wall,
                              const TunnelTerms& terms, Duration rekey)
    : address(address_of(number)),
      world_(world),
      self_(identity(number)),
      rng_(world.draw()),
      core(self_, as_bytes(kTunnelContext), rng_, world.now(), wall, terms, rekey) {
  world.join(*this);
}

inline void TunnelNode::meet(const TunnelNode& other, Duration keep_alive) {
  core.set_peer({other.key(), other.address, keep_alive}, world_.now());
  settle();
}

inline Bytes TunnelNode::sealed(const TunnelNode& to, std::string_view frame) {
  const UseKeys& use = current.at(to.key());
  RecordPath& session = sessions.at(use.index);
  Bytes packet = session.seal(frame);
  core.note_traffic(use.index, session.traffic, world_.now());
  settle();
  return packet;
}

inline bool TunnelNode::send(const TunnelNode& to, std::string_view frame) {
  if (!ready(to)) {
    core.want(to.key(), world_.now());
    settle();
    return false;
  }
  const HostPort where = current.at(to.key()).to;
  world_.post({address, where, sealed(to, frame)});
  return true;
}

inline TunnelDrop TunnelNode::take(const HostPort& from, Bytes packet) {
  const auto header = parse_record(packet);
  if (!header) {
    const TunnelDrop drop = core.receive(from, packet, world_.now());
    settle();
    return drop;
  }
  const auto session = sessions.find(header->session);
  if (session == sessions.end()) return TunnelDrop::kUnknownIndex;
  std::string frame;
  const TunnelDrop drop = session->second.open(packet, frame);
  if (drop != TunnelDrop::kNone) return drop;
  frames.push_back(std::move(frame));
  core.note_traffic(header->session, session->second.traffic, world_.now());
  settle();
  return TunnelDrop::kNone;
}

inline void TunnelNode::settle() {
  for (KeyEffect& effect : core.take_effects()) {
    if (auto* send = std::get_if<SendPacket>(&effect)) {
      world_.post({address, send->to, std::move(send->packet)});
    } else if (const auto* keys = std::get_if<InstallKeys>(&effect)) {
      ++installed;
      ciphers.push_back(keys->cipher);
      const bool added = sessions.try_emplace(keys->index, *keys).second;
      SHOAL_CHECK(added, "an index names one session");
    } else if (const auto* use = std::get_if<UseKeys>(&effect)) {
      SHOAL_CHECK(sessions.contains(use->index), "keys are installed before they are used");
      current[use->peer] = *use;
    } else if (const auto* revoked = std::get_if<RevokeKeys>(&effect)) {
      SHOAL_CHECK(sessions.erase(revoked->index) == 1, "what is revoked was installed");
      const auto used = current.find(revoked->peer);
      if (used != current.end() && used->second.index == revoked->index) current.erase(used);
    }
  }
}

}  // namespace shoal::vxlan
