// NodeTunnel: this node's end of the encrypted tunnels to all others. It agrees on keys with them,
// keeps those fresh, and carries the frames of encrypted overlays; nobody else handles a key.
//
//     TAP device of an overlay  ⇄  Tunnel (a thread per lane)  ⇄  one UDP port of the node
//                                        ⇅ keys, messages
//                                  TunnelCore (a thread): keys, paths and relays
//
// Fails closed: a frame for a peer without keys waits for them, is dropped when they do not come,
// and never leaves but sealed. The process may end, also by being killed: the TAP devices stay, the
// next one adopts them and calls all peers of its overlays, so that connections go on.
//
// Any thread may call; calls return when all lanes do as told.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "base/runtime/system_ports.h"
#include "vxlan/crypt/tunnel.h"
#include "vxlan/crypt/tunnel_core.h"

namespace shoal::vxlan {

// 7946 is gossip's; 4789 to 4791 are VXLAN, VXLAN-GPE and RoCE, which hardware takes for its own.
inline constexpr uint16_t kTunnelPort = 7947;

struct TunnelPeerStatus {
  PublicKey key{};
  std::optional<HostPort> address;     // where it was heard last; before that, where it should be
  std::optional<WallTime> keys_since;  // none: there are no keys to seal with
  std::optional<Instant> unanswered_since;  // as KeyExchange's
  uint64_t packets_sent = 0;                // since it became a peer
  uint64_t packets_received = 0;
  uint64_t bytes_sent = 0;  // as on the underlay, without IP and UDP headers
  uint64_t bytes_received = 0;
  PathKind path = PathKind::kNone;     // kNone: there are no keys, or no path answers
  std::optional<PublicKey> relay;      // of a relayed path; `address` is then the relay's
  std::optional<Duration> rtt;         // of the path in use, as last measured
  std::optional<Instant> heard_at;     // when the last authentic packet came, to about a second
  bool over_tcp = false;               // The first hop is a stream, so `address` is the listed one.
  std::optional<size_t> max_datagram;  // as MtuSearch::found()
};

struct TunnelStatus {
  std::vector<TunnelPeerStatus> peers;
  // Packets and frames dropped since the start, by reason; every reason is there.
  std::map<std::string, uint64_t> dropped;
  SessionTraffic traffic;            // since the start, including that of former peers
  uint64_t handshakes = 0;           // Only those that produced new keys count.
  std::optional<HostPort> observed;  // this node's address as a relay sees it
  uint64_t relayed_packets = 0;      // that this node forwarded for others
  uint64_t relayed_bytes = 0;
};

// Who carries packets with keys of the same sessions beside the tunnel: the kernel's ESP. Told by
// any thread, one call at a time, in the order in which things happen; calls no tunnel meanwhile.
class EspKeeper {
 public:
  struct Session {
    PublicKey peer{};
    Ip address;  // where the cluster says that it is
    uint32_t index = 0;
    uint32_t remote_index = 0;
    EspKey send;
    EspKey receive;
    Instant expires;
  };
  struct Packets {
    uint64_t sent = 0;
    uint64_t received = 0;
  };

  virtual ~EspKeeper() = default;
  // From now on packets may come; none is to be sent before use().
  virtual void install(const Session& session) = 0;
  virtual void use(uint32_t index) = 0;
  virtual void revoke(uint32_t index) = 0;
  // Since the start of each session, by index; some seconds old.
  virtual std::map<uint32_t, Packets> packets() = 0;
};

class NodeTunnel {
 public:
  enum class KeyEvent : uint8_t {
    kHandshakeMessage,  // An authentic initiation or response arrived.
    kKeysInUse,
    kKeysGone,
  };
  struct Options {
    KeyPair identity;
    Bytes context;     // the cluster's id: nodes of another do not understand each other
    HostPort local;    // port 0: any
    size_t lanes = 0;  // 0: as many as cores
    Duration rekey = KeyExchange::kRekey;
    EspKeeper* esp = nullptr;  // outlives the tunnel
    // Is called like an EspKeeper. It may be empty.
    std::function<void(const PublicKey&, KeyEvent)> on_keys;
    TunnelRole role;
  };
  // Where the frames of one overlay go.
  struct Forwarding {
    std::map<Mac, PublicKey> hosts;
    // These three are as in TunnelForwarding.
    std::set<PublicKey> peers;
    std::map<Mac, std::set<PublicKey>> groups;
    std::optional<std::set<PublicKey>> unlisted;
  };

  // In a network with more peers, only frames start handshakes. Otherwise all nodes would call a
  // new one at the same moment, and each change would renew the keys of all idle peers.
  static constexpr size_t kMaxPrepared = 32;

  // Opens the port inside `underlay` and starts the threads.
  static Result<std::unique_ptr<NodeTunnel>> start(const NamespaceFd& underlay, Options options);
  // Does the same with sockets of open_tunnel_port(), one for each lane, and needs no privileges.
  static Result<std::unique_ptr<NodeTunnel>> start(std::vector<UniqueFd> sockets, Options options);
  // Returns the number of lanes that Options::lanes stands for.
  static size_t lane_count(size_t wanted);
  // The TAP devices stay, for who comes next.
  ~NodeTunnel();

  // All other nodes, whole, each time. Who is missing has no keys any more when this returns, and
  // is a stranger from then on.
  void set_peers(std::vector<TunnelPeer> peers);

  void set_role(const TunnelRole& role);
  // As SideSockets::set().
  void set_side_sockets(const std::set<Ip>& wanted, std::vector<UniqueFd> added);
  // Takes a connection that a node has opened to this relay's cluster port.
  void accept_stream(UniqueFd connection);
  // Asks these peers for a sign of life, with a handshake if there are no keys. It does not wait:
  // an answer advances TunnelPeerStatus::heard_at.
  void check(const std::vector<PublicKey>& peers);

  // Agrees on new keys with these peers, whatever keys there are.
  void renew(const std::vector<PublicKey>& peers);

  // Makes the TAP device `ifname` inside `space`, or adopts the one that an earlier process left
  // there, and brings it up. Again with the same words: repairs it, and changes its MTU.
  // kAlreadyExists when the VNI has another device, or the name is in use.
  Status add_network(Vni vni, const NamespaceFd& space, const std::string& ifname, size_t mtu);
  // These two do the work of add_network() that needs no privileges. add_device() serves a device
  // of open_tap() in place of the VNI's earlier one. keep_device() follows a change of the MTU, and
  // returns false if the VNI has no device, or if it was deleted.
  Status add_device(Vni vni, Tap tap, size_t mtu);
  bool keep_device(Vni vni, size_t mtu) { return tunnel_->keep_device(vni, mtu); }
  // The device goes too.
  void remove_network(Vni vni);
  // Calls up to kMaxPrepared peers in turn, before a frame needs them. Peers that set_peers() has
  // not named yet count from when it does.
  void set_forwarding(Vni vni, Forwarding forwarding);
  // Changes single entries of the overlay's Forwarding::hosts. A MAC without a key is removed.
  void change_hosts(Vni vni, const std::map<Mac, std::optional<PublicKey>>& changes);
  // Changes single entries of Forwarding::peers, and of the groups that all of them receive.
  void change_peers(Vni vni, const PeerChanges<PublicKey>& changes);

  TunnelStatus status();
  // Returns the addresses of the peers that have not answered a handshake since before `since`.
  std::map<PublicKey, HostPort> unanswered(Instant since);
  uint16_t port() const;

  // The largest IP packet that an overlay carries over a path of this MTU.
  static size_t mtu(size_t path_mtu, Family underlay);

 private:
  struct Peer {
    PeerNumber number = 0;
    TunnelPeer known;
    std::set<uint32_t> sessions;
    uint32_t current = 0;  // of them
    HostPort address;      // of the current
    WallTime keys_since;
    SessionTraffic past;  // of sessions that are gone

    void add(const SessionTraffic& traffic);
  };
  struct Message {
    HostPort from;
    Bytes bytes;
    std::optional<Ip> side;
  };

  // Peers without keys, and whether a unicast frame waits for each.
  using Wanted = std::map<PeerNumber, bool>;

  explicit NodeTunnel(const Options& options, uint8_t lanes);

  // The thread.
  void work();
  void take(const std::vector<Message>& messages, const Wanted& wanted);

  // With `guard_` held, as all that follows. What went through the peer's sessions.
  void report(const Peer& peer, Instant now);
  // Carries out what the core wants. `cause` is the message that it has just received, if any.
  void settle(const Message* cause = nullptr);
  void send(const SendPacket& packet, const Message* cause);
  void carry_out(TunnelEffect& effect);
  void forward(Vni vni);
  void prepare(const Forwarding& forwarding);
  std::set<PeerNumber> numbers_of(const std::set<PublicKey>& keys) const;

  SystemClock clock_;
  SystemRng rng_;

  std::mutex guard_;  // of what follows, to `inbox_guard_`. No lane ever waits for it.
  TunnelCore core_;
  const Duration report_every_;
  std::map<PublicKey, Peer> peers_;
  std::map<PeerNumber, PublicKey> numbers_;
  PeerNumber last_number_ = 0;
  Peer all_peers_;  // only `past` is used
  uint64_t handshakes_ = 0;
  std::map<Vni, Forwarding> forwarding_;
  Instant report_at_ = Instant::max();  // what went through the sessions
  EspKeeper* const esp_;
  const std::function<void(const PublicKey&, KeyEvent)> on_keys_;
  std::map<uint32_t, EspKeeper::Packets> by_esp_;  // at the last report

  std::mutex inbox_guard_;  // of what follows, held for moments only
  std::condition_variable came_;
  std::vector<Message> messages_;
  Wanted wanted_;
  Instant wake_at_ = Instant::max();
  bool stopping_ = false;
  std::atomic<uint64_t> not_heard_ = 0;  // messages that found the inbox full

  std::unique_ptr<Tunnel> tunnel_;
  std::thread thread_;
};

}  // namespace shoal::vxlan
