// TunnelCore makes all decisions of a node's tunnel: keys, paths and relaying.
//
//     KeyExchange    agrees on keys, and knows nothing of relays
//     PathSelector   one for each peer with a session of version 2; chooses where packets go
//     MtuSearch      one for each peer; measures the chosen path
//     RelayTable     the routes of the records that this node forwards for others
//
// Packets of the key exchange cross a relay in envelopes, which the sessions with that relay seal.
// An envelope always travels directly, so nothing is forwarded twice. A peer of version 1 has no
// PathSelector, and is reached where it was last heard.
//
// Pure; one owner. Not to be moved. The shell carries out effects in their order.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <variant>
#include <vector>

#include "vxlan/crypt/key_exchange.h"
#include "vxlan/crypt/mtu_search.h"
#include "vxlan/crypt/path_selector.h"
#include "vxlan/crypt/relay_table.h"

namespace shoal::vxlan {

using TunnelEffect = std::variant<SendPacket, InstallKeys, UseKeys, RevokeKeys, SetRelayRoute>;

class TunnelCore {
 public:
  // All nodes use the relays with the lowest keys, so that any two have the same ones.
  static constexpr size_t kMaxRelays = 7;
  // Envelopes that a relay forwards for one member: probes and replies for a thousand busy peers.
  static constexpr double kEnvelopesPerSecond = 2000;

  struct PathStatus {
    PathKind kind = PathKind::kNone;
    std::optional<PublicKey> relay;  // also if the path does not answer
    std::optional<Duration> rtt;
    bool over_tcp = false;  // on the first hop
  };
  struct RelayDrops {
    uint64_t refused = 0;  // This node is no relay, or has no direct path to the destination.
    uint64_t rate_limited = 0;
    uint64_t malformed = 0;  // authentic messages that cannot be read, or are out of place
  };

  // `local` is the address of the tunnel's port. The other arguments are KeyExchange's.
  TunnelCore(const KeyPair& self, ByteView context, const HostPort& local, Rng& rng, Instant now,
             WallTime wall, const TunnelTerms& terms = {}, Duration rekey = KeyExchange::kRekey);

  void set_role(const TunnelRole& role, Instant now);
  // These are as in KeyExchange.
  void set_peer(const TunnelPeer& known, Instant now);
  void remove_peer(const PublicKey& key, Instant now);
  void want(const PublicKey& key, Instant now);
  void prepare(const PublicKey& key, Instant now);
  void renew(const PublicKey& key, Instant now);
  void check(const PublicKey& key, Instant now);
  void note_traffic(const PublicKey& key, uint32_t index, Traffic traffic, Instant now);
  // Returns whether the packet was new, and came from a peer.
  bool receive(const HostPort& from, ByteView packet, Instant now);

  void tick(Instant now);
  Instant next_deadline() const;
  std::vector<TunnelEffect> take_effects() { return std::exchange(effects_, {}); }

  const KeyExchange& keys() const { return keys_; }
  PathStatus path(const PublicKey& key) const;
  // As MtuSearch::found().
  std::optional<size_t> max_datagram(const PublicKey& key) const;
  // This node's addresses as its relays see them, without duplicates.
  std::vector<HostPort> observed() const;
  const RelayDrops& drops() const { return drops_; }

 private:
  struct Waiting {
    Bytes message;
    Instant since;
  };
  struct Peer {
    TunnelPeer known;
    uint32_t session = 0;  // the current one of the key exchange
    std::optional<PathSelector> paths;
    MtuSearch mtu;
    TunnelPath measured_path;
    TunnelPath handshake_path;       // of the last initiation or response
    std::optional<HostPort> direct;  // the address of the current path, if that is direct
    std::optional<UseKeys> sealing;  // as the data path was told
    std::vector<Waiting> envelopes;  // that wait for keys, oldest first
    // Its handshake only serves envelopes. Two dead relays must not be called through each other.
    bool direct_only = false;
    RateLimit forwarded{kEnvelopesPerSecond, kEnvelopesPerSecond};
  };
  // Where a packet came from. `peer` is the source that a relay names.
  struct Origin {
    TunnelPath path;
    PublicKey peer{};
  };
  // An initiation or a response that was accepted a moment ago. Its copies follow on other paths.
  struct Accepted {
    bool by_udp = false;  // It came neither through a relay nor on a stream.
    Bytes response;
  };

  Peer* find(const PublicKey& key);
  Peer* demand(const PublicKey& key);
  void configure(Peer& peer, Instant now);
  void configure_all(Instant now);
  PathSelector::Settings settings_of(const Peer& peer) const;

  bool take(const Origin& origin, const HostPort& from, ByteView packet, Instant now);
  bool take_copy(const Origin& origin, ByteView packet, Instant now);
  void take_message(Peer& peer, const TunnelPath& path, ByteView bytes, Instant now);
  void take_offer(Peer& peer, const TunnelPath& path, AddressOffer offer, Instant now);
  void take_size_probe(Peer& peer, const TunnelPath& path, SizeProbe probe, Instant now);
  void forward(Peer& source, const HostPort& from, RelayEnvelope envelope, Instant now);

  // Handles the key exchange's effects, and runs the selectors that had input, until both rest.
  void settle(Instant now);
  void emit_routes();
  void carry_out(std::vector<KeyEffect> effects, const Origin* origin, Instant now);
  void adopt_keys(const UseKeys& use, const Origin* origin, Instant now);
  void run_selector(Peer& peer, Instant now);
  void run_mtu_search(Peer& peer, const PathSelector& paths, Instant now);
  void set_direct(Peer& peer, const std::optional<HostPort>& address);
  void route(Peer& peer, const SendPacket& packet, Instant now);

  void send(const PublicKey& to, const TunnelPath& path, Bytes packet, Instant now);
  void send_message(Peer& peer, const TunnelPath& path, const TunnelMessage& message, Instant now);
  void send_envelope(Peer& next_hop, Bytes message, Instant now);
  AddressOffer own_offer(bool is_answer) const;

  const PublicKey self_;
  const HostPort local_;
  KeyExchange keys_;
  TunnelRole role_;
  std::map<PublicKey, Peer> peers_;
  std::set<PublicKey> all_relays_;
  std::vector<PublicKey> relays_;  // the first kMaxRelays of them
  std::set<PublicKey> touched_;    // peers whose selector must run
  Deadlines<PublicKey> deadlines_;
  std::map<Bytes, Accepted> accepted_;
  Deadlines<Bytes> accepted_until_;
  RelayTable table_;
  RelayDrops drops_;
  std::vector<TunnelEffect> effects_;
};

}  // namespace shoal::vxlan
