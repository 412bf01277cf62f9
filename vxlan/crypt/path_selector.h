// PathSelector chooses the path on which this node sends to one peer: directly to one of the peer's
// addresses, or through a relay. It exists while the two share a session of version 2 or later.
//
// A path counts only after a round trip on it, so an address that belongs to another host at this
// site is never chosen. The path in use is probed once per second under traffic. Each unanswered
// probe is repeated, and the number of probes since the last reply drives every decision:
//
//     2  another path of the same kind takes over, if it answers
//     3  the relays, the listed addresses and the stream (stream.h) are probed too
//     5  any path that answers takes over; if there is none, a handshake is requested
//
// While the path is relayed, the two nodes exchange their addresses at growing intervals, and both
// probe them. That opens the mappings of both routers. A direct path wins as soon as it answers.
//
// Pure; one owner, which calls tick() after every other call.
#pragma once

#include <optional>
#include <vector>

#include "base/types/time.h"
#include "vxlan/crypt/message.h"
#include "vxlan/crypt/stream.h"

namespace shoal::vxlan {

struct TunnelPath {
  std::optional<PublicKey> relay;
  HostPort address;  // of a direct path

  bool is_stream() const { return !relay && is_stream_address(address); }
  bool is_direct_udp() const { return !relay && !is_stream_address(address); }

  friend bool operator==(const TunnelPath&, const TunnelPath&) = default;
};

class PathSelector {
 public:
  static constexpr Duration kProbeInterval = std::chrono::seconds(1);
  // A failure is repaired within kProbeInterval and four of these: 2.6 s. TCP retransmits after 3 s
  // and then only after 6.2 s.
  static constexpr Duration kProbeRetry = std::chrono::milliseconds(400);
  // For an idle path that crosses a NAT or a relay. Routers may forget a mapping after 20 s.
  static constexpr Duration kKeepAlive = std::chrono::seconds(10);
  // For the path from behind a NAT to a relay, and for a stream, which ends when it is silent.
  // Until the next probe, nobody can reach a node whose router has a new address.
  static constexpr Duration kRelayKeepAlive = std::chrono::seconds(2);
  static constexpr Duration kFirstSearch = std::chrono::seconds(2);
  // It exceeds the 30 s for which a Linux router remembers a failed attempt.
  static constexpr Duration kLongestSearch = std::chrono::seconds(45);
  static constexpr size_t kMaxDirectPaths = 8;

  struct Settings {
    std::optional<HostPort> listed;  // where the cluster says that the peer can be reached
    std::vector<PublicKey> relays;
    bool behind_nat = false;  // this node
    bool peer_is_relay = false;
    std::vector<HostPort> also_listed{};
    std::optional<HostPort> stream{};
  };
  struct Probe {
    TunnelPath path;
    PathProbe message;
    // The probe must pass this node's router, and expire before the peer's. A Linux router that
    // receives a packet before its own host has sent one may give that host another port.
    bool opens_nat = false;
  };
  struct Actions {
    std::vector<Probe> probes;
    bool offer = false;      // Send this node's addresses on the current path.
    bool handshake = false;  // No path answers, so the peer may have lost its keys.
  };

  // `origin` is the path of the handshake, as in keys_changed().
  PathSelector(Settings settings, const TunnelPath& origin, Instant now);

  void configure(Settings settings, Instant now);
  // There is a new session, and its handshake made a round trip on `origin`.
  void keys_changed(const TunnelPath& origin, Instant now);
  // Something other than probes was sent or received, or waits to be sent.
  void note_traffic(Instant now);
  // An authentic packet of the peer came by this path.
  void heard(const TunnelPath& path, Instant now);
  void take_reply(const PathReply& reply, Instant now);
  void take_offer(const AddressOffer& offer, Instant now);

  Actions tick(Instant now);
  Instant next_deadline() const;

  // The best path, even if it does not answer.
  const TunnelPath& current() const { return current_.path; }
  bool is_up() const;
  bool answered_at(Instant now) const { return current_.replied && current_.answered_at == now; }
  // A relay forwards the records of a session only after it has forwarded a probe of that session.
  bool carries_records() const { return !current_.path.relay || current_.replied; }
  std::optional<Duration> rtt() const { return current_.rtt; }
  // This node's address, as the peer last saw it.
  const std::optional<HostPort>& observed() const { return observed_; }

 private:
  struct Candidate {
    TunnelPath path;
    uint32_t id = 0;
    bool local = false;    // as in AddressOffer
    bool replied = false;  // to a probe with this id
    int unanswered = 0;    // probes since the last reply
    int tries = 0;         // probes still to send unless a reply comes
    Instant probe_at = Instant::max();
    std::optional<Instant> probed_at;
    std::optional<Instant> answered_at;
    std::optional<Duration> rtt;

    int rank() const;
    void schedule(Instant at, int count);
  };

  Candidate& candidate(const TunnelPath& path);
  void probe(Candidate& candidate, Instant now);
  void probe_current(Instant at);
  void probe_alternatives(Instant now);
  bool replaces_current(const Candidate& other, Instant now) const;
  void choose(Instant now);
  // The peer is a relay, and can reach this node only while this node keeps the path open.
  bool holds_relay_open() const;
  std::optional<Duration> keep_alive() const;

  Settings settings_;
  Candidate current_;
  std::vector<Candidate> others_;  // oldest first
  uint32_t last_id_ = 0;
  bool needed_ = false;  // There was traffic since the last handshake.
  Instant search_at_;
  Duration search_interval_ = kFirstSearch;
  std::optional<HostPort> observed_;
  Actions actions_;
};

}  // namespace shoal::vxlan
