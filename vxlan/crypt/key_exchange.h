// KeyExchange: session keys with each peer, agreed on before they are needed and gone when they are
// not. It carries no frame: the data path (NodeTunnel's, or the kernel's ESP) is told which keys
// there are by effects, and says now and then what went through them.
//
//   want() ──► initiation ──► response ──► ping ──► pong
//              (Noise IK)                  │ the responder sends with the new keys from here on,
//                                          │ the initiator since the response
//
// A peer has up to kMostSessions at once: the current one, which seals; one that it has not proven
// to hold yet; and those before, which still open what is on its way. New keys come after kRekey or
// kRekeyPackets, if the old ones were used; no keys live half as long again. Whoever asks
// repeats: initiator and pinger have timers, the other side only forgets.
//
// A handshake that no frame waits for starts only while fewer than kMaxStarting initiations await
// their first response. Slow responses therefore slow the handshakes down, and cause no retries.
//
// docs/protocol/tunnel.md has the bytes, the key schedule, and what a stranger can attempt. Nothing
// is answered but to who knows this node's public key, and nothing is remembered of who is no peer.
//
// Pure; one owner. Not to be moved. The shell carries out effects in their order.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>
#include <variant>
#include <vector>

#include "base/types/deadlines.h"
#include "vxlan/crypt/door.h"
#include "vxlan/crypt/esp.h"

namespace shoal::vxlan {

struct TunnelPeer {
  PublicKey key{};
  std::optional<HostPort> address;  // none: it has to call, and is answered where it called from
  Duration keep_alive{};            // zero: nothing is sent while there is no traffic
  bool relay = false;               // It forwards packets between other members.
  // It cannot be reached at `address` from everywhere. Nothing is sent there unless the peer
  // itself names that address as a candidate for a direct path.
  bool behind_nat = false;
  // A relay may be reached at these too. For a peer behind NAT, they are where it was last met.
  std::vector<HostPort> other_addresses{};
  std::vector<HostPort> tcp_ports{};  // where a relay accepts streams (stream.h)

  friend bool operator==(const TunnelPeer&, const TunnelPeer&) = default;
};

// Facts about this node.
struct TunnelRole {
  bool relay = false;
  bool behind_nat = false;
  size_t max_datagram = 0;  // the largest UDP payload that its link carries; 0: no MTU is searched

  friend bool operator==(const TunnelRole&, const TunnelRole&) = default;
};

enum class PathKind : uint8_t { kNone, kDirect, kRelayed };

// Effects.
struct SendPacket {
  HostPort to;  // Its port is 0 if only a relay can reach the peer.
  Bytes packet;
  std::optional<PublicKey> peer;  // none: this answers the packet that was just received
  bool retry = false;             // an initiation after an unanswered one
  uint8_t hops = 0;               // the IP packet's TTL; 0: the default
};
// From now on packets to `index` may come; the peer calls the session `remote_index`.
struct InstallKeys {
  PublicKey peer{};
  uint32_t index = 0;
  uint32_t remote_index = 0;
  Cipher cipher = Cipher::kChaCha20Poly1305;
  uint8_t remote_lanes = 1;  // that the peer seals on
  crypto::SecretKey send;
  crypto::SecretKey receive;
  EspKey esp_send;  // others, for the kernel's ESP
  EspKey esp_receive;
  Instant expires;  // at the latest, also when no RevokeKeys comes
};
// Frames to the peer are sealed with these keys and sent there, until the next UseKeys.
struct UseKeys {
  PublicKey peer{};
  uint32_t index = 0;
  HostPort to;

  friend bool operator==(const UseKeys&, const UseKeys&) = default;
};
// Nothing is sealed or opened with these keys any more.
struct RevokeKeys {
  PublicKey peer{};
  uint32_t index = 0;
};
// The packet that was just received held an authentic message (message.h).
struct MessageCame {
  PublicKey peer{};
  Bytes message;
};
using KeyEffect = std::variant<SendPacket, InstallKeys, UseKeys, RevokeKeys, MessageCame>;

// Packets of a session since its start, as the data path counts them.
struct Traffic {
  uint64_t sent = 0;
  uint64_t received = 0;
};

class KeyExchange {
 public:
  static constexpr Duration kRekey = std::chrono::seconds(120);
  static constexpr uint64_t kRekeyPackets = kMostRecords / 2;
  static constexpr size_t kMostSessions = 4;
  // From one initiation to the next: twice as long each time, and up to a quarter more by chance.
  static constexpr Duration kRetry = std::chrono::seconds(1);
  static constexpr Duration kLongestRetry = std::chrono::seconds(8);
  static constexpr Duration kGiveUp = std::chrono::seconds(90);
  // Enough for 80 handshakes per second at a round trip of 100 ms.
  static constexpr size_t kMaxStarting = 8;
  // When both called at once and ours goes first, but nothing comes: the peer may not have known us
  // yet when ours came.
  static constexpr Duration kCrossed = std::chrono::milliseconds(100);
  // A peer that gets frames and sends none is asked whether it is there; if it is not, called.
  static constexpr Duration kSilence = std::chrono::seconds(10);
  static constexpr Duration kPing = std::chrono::seconds(1);
  static constexpr int kPings = 5;
  // Who is heard from elsewhere than it is said to be is behind a NAT, which forgets: it is asked
  // so often whether it is there, by which it speaks, too. And it is told so, and asks in turn:
  // only it can find the other again when that one, or the NAT, has forgotten where it is.
  static constexpr Duration kBehindNat = std::chrono::seconds(25);
  static constexpr Duration kConfirmWithin = std::chrono::seconds(10);
  // So many responses to one initiation are tried in any case; more, at the rate of the Door.
  static constexpr int kMostForged = 16;

  // `context`: what both must agree on besides, the cluster's id. `wall` is the civil time at
  // `now`: a node that starts again must not say an earlier time than before, or it has to be
  // called. `rekey`: all that depends on the keys' age follows it.
  KeyExchange(const KeyPair& self, ByteView context, Rng& rng, Instant now, WallTime wall,
              const TunnelTerms& terms = {}, Duration rekey = kRekey);
  KeyExchange(const KeyExchange&) = delete;
  KeyExchange& operator=(const KeyExchange&) = delete;

  // Adds a peer, or changes what is known of it.
  void set_peer(const TunnelPeer& peer, Instant now);
  // Its keys are revoked at once, and it is a stranger from now on.
  void remove_peer(const PublicKey& key);
  // A frame waits for this peer. Costs nothing when there are keys.
  void want(const PublicKey& key, Instant now);
  // There will be something to send to this peer. Like want(), but the handshake waits its turn.
  void prepare(const PublicKey& key, Instant now);
  // New keys, whatever there is, in their turn. Until they come the old ones are used.
  void renew(const PublicKey& key, Instant now);
  // Asks for a sign of life: a ping, or a handshake if there are no keys.
  void check(const PublicKey& key, Instant now);
  // With relays, a peer without an address can be called too.
  void set_has_relays(bool has_relays) { has_relays_ = has_relays; }
  // Seals a message with the current keys. Returns nothing without keys.
  std::optional<Bytes> seal(const PublicKey& key, ByteView message);
  // The current keys carry more than probes, so they are renewed like keys that carry frames.
  void note_use(const PublicKey& key, Instant now);
  bool has_session(const PublicKey& key, uint32_t index);
  bool is_calling(const PublicKey& key) const;
  std::optional<Instant> heard_at(const PublicKey& key) const;
  // Since when it was called for keys and has not been heard; nothing when it was not, or has.
  std::optional<Instant> unanswered_since(const PublicKey& key) const;

  // All that comes to the tunnel's port but records, which are the data path's.
  // If `relayed` is set, `from` is a relay's address, and never becomes the peer's.
  TunnelDrop receive(const HostPort& from, ByteView packet, Instant now, bool relayed = false);
  // For each session with traffic, every few seconds.
  // Returns whether there was traffic since the last call.
  bool note_traffic(uint32_t index, const Traffic& traffic, Instant now);

  void tick(Instant now);
  Instant next_deadline() const;
  std::vector<KeyEffect> take_effects() { return std::exchange(effects_, {}); }

  uint64_t dropped(TunnelDrop drop) const { return dropped_[static_cast<size_t>(drop)]; }

 private:
  enum class Control : uint8_t { kPing = 1, kPong = 2, kEnd = 3, kHeardElsewhere = 4 };

  struct Session {
    uint32_t index = 0;
    uint32_t remote_index = 0;
    uint8_t version = kOldestTunnelVersion;  // the newest that both nodes speak

    crypto::SecretKey send;  // of control packets, as the next three
    crypto::SecretKey receive;
    uint64_t sent = 0;
    // Packets take several paths and may overtake each other.
    Window<256> seen;
    std::optional<HostPort> from;  // where the peer spoke from, or its initiation came from
    bool confirmed = false;        // the peer has shown that it holds the keys
    bool used = false;             // there was traffic
    Traffic traffic;
    Instant silent_since = Instant::max();  // frames were sent, and nothing came
    Instant created;
    Instant expires;
    Instant rekey_at;
    Instant ping_at = Instant::max();
    int pings = 0;  // not answered
  };
  // An initiation under way.
  struct Attempt {
    uint32_t index = 0;
    HostPort to;
    std::optional<NoiseInitiator> noise;
    std::array<uint8_t, kInitiationSize> packet{};
    int tries = 0;
    int forged = 0;
    bool cookie_came = false;
    Instant next_try;
    Instant give_up;
  };
  struct Peer {
    TunnelPeer known;
    std::optional<HostPort> address;  // where it was heard last, or is said to be
    uint64_t newest = 0;              // the timestamp of its last initiation
    std::vector<Session> sessions;    // oldest first
    uint32_t current = 0;             // index of the one that seals; 0: none
    std::optional<Attempt> attempt;
    std::optional<Instant> unanswered_since;
    std::optional<Instant> heard_at;
    std::optional<Mac16> cookie;
    Instant cookie_until;
    bool behind_nat = false;
    std::optional<Instant> hidden_at;  // when it last said that this node is behind one
    Instant keep_alive_at = Instant::max();
    Instant doubt_at{INT64_MIN};  // when what looks like a replay may next make it be asked

    Session* find(uint32_t index);
    bool has_nat() const { return behind_nat || hidden_at; }
    bool is_kept_alive() const { return has_nat() || known.keep_alive > Duration::zero(); }
  };

  // The peer's own address, if the packet came directly.
  using Source = std::optional<HostPort>;

  TunnelDrop take(const HostPort& from, const Source& source, ByteView packet, Instant now);
  TunnelDrop take_initiation(const HostPort& from, const Source& source, ByteView packet,
                             Instant now);
  TunnelDrop take_response(const Source& source, uint32_t index, ByteView packet, Instant now);
  TunnelDrop take_cookie(uint32_t index, ByteView packet, Instant now);
  TunnelDrop take_control(const Source& source, const TunnelHeader& header, ByteView packet,
                          Instant now);

  Peer* peer_of(uint32_t index);
  uint32_t draw_index(const PublicKey& owner);
  KeyPair draw_ephemeral();
  uint64_t timestamp(Instant now);

  bool can_call(const Peer& peer) const {
    return !peer.attempt && (peer.address || has_relays_ || !peer.known.other_addresses.empty());
  }
  void start(Peer& peer, Instant now);
  void start_in_turn(Peer& peer, Instant now);
  void start_queued(Instant now);
  void send_initiation(Peer& peer, Instant now);
  void end_attempt(Peer& peer);
  // Adds a session; its keys are installed.
  Session& install(Peer& peer, uint32_t index, uint32_t remote_index, const TunnelTerms& theirs,
                   const SplitKeys& keys, Instant now);
  void use(Peer& peer, Session& session);
  void confirm(Peer& peer, Session& session);
  void revoke(Peer& peer, uint32_t index);
  // Something authentic and new came from the peer.
  void heard(Peer& peer, Session& session, const Source& from, Instant now);
  void doubt(Peer& peer, Instant now);
  void send_control(Peer& peer, Session& session, Control what);
  void ping(Peer& peer, Session& session, Instant now);
  void advance(Peer& peer, Instant now);
  void advance_current(Peer& peer, Session& session, Instant now);
  void keep_nat_open(Peer& peer, Session* current, Instant now);
  void arm(const Peer& peer);

  const KeyPair self_;
  const Bytes context_;
  Rng& rng_;
  const Instant started_;
  const WallTime wall_;
  const TunnelTerms terms_;
  const Duration rekey_;
  uint64_t last_timestamp_ = 0;
  bool has_relays_ = false;
  Door door_;
  RateLimit doubtful_{Door::kPerSecond, Door::kBurst};  // responses beyond kMostForged
  std::map<PublicKey, Peer> peers_;
  std::unordered_map<uint32_t, PublicKey> indexes_;  // of sessions and attempts
  Deadlines<PublicKey> deadlines_;
  std::set<PublicKey> starting_;  // whose first initiation is unanswered
  Deadlines<PublicKey> queued_;   // when each handshake starts at the latest
  std::vector<KeyEffect> effects_;
  std::array<uint64_t, static_cast<size_t>(TunnelDrop::kCount)> dropped_{};
};

}  // namespace shoal::vxlan
