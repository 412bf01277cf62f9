// SiteWorld runs TunnelCores at several sites in virtual time. Its routers translate addresses as
// Linux does. The data path is a model of the lanes: a record has a real header and no cipher.
// A stream delivers everything in order, until one of its ends restarts or changes its address.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "base/ports/ports.h"
#include "base/types/check.h"
#include "vxlan/crypt/tunnel_core.h"

namespace shoal::vxlan {

struct SiteRouter {
  struct Flow {
    HostPort inside;  // port 0: a packet from outside that the router itself accepted
    HostPort remote;
    uint16_t port = 0;
    Instant last;
  };

  Ip address;
  bool random_ports = false;
  bool hairpin = false;
  // Without a firewall, an unsolicited packet occupies its port for as long as a mapping would.
  bool firewall = true;
  Duration timeout = std::chrono::seconds(30);
  std::vector<Flow> flows;
  bool passes_udp = true;
  bool has_uplink = true;
  // The line silently drops larger datagrams.
  size_t max_upstream = SIZE_MAX;
  size_t max_downstream = SIZE_MAX;

  bool carries(size_t size, size_t limit) const {
    return passes_udp && has_uplink && size <= limit;
  }
  HostPort out(const HostPort& inside, const HostPort& remote, Instant now, Rng& rng) {
    std::erase_if(flows, [&](const Flow& flow) { return now - flow.last > timeout; });
    for (Flow& flow : flows) {
      if (flow.inside != inside || flow.remote != remote) continue;
      flow.last = now;
      return {address, flow.port};
    }
    const auto pick = [&rng] { return static_cast<uint16_t>(10'000 + rng.below(50'000)); };
    uint16_t port = random_ports ? pick() : inside.port;
    while (find(remote, port) != nullptr) port = pick();
    flows.push_back({inside, remote, port, now});
    return {address, port};
  }
  std::optional<HostPort> in(const HostPort& remote, uint16_t port, Instant now) {
    std::erase_if(flows, [&](const Flow& flow) { return now - flow.last > timeout; });
    Flow* const flow = find(remote, port);
    if (flow == nullptr && !firewall) flows.push_back({{}, remote, port, now});
    if (flow == nullptr) return std::nullopt;
    flow->last = now;
    return flow->inside.port == 0 ? std::nullopt : std::optional(flow->inside);
  }
  Flow* find(const HostPort& remote, uint16_t port) {
    const auto found = std::ranges::find_if(
        flows, [&](const Flow& flow) { return flow.remote == remote && flow.port == port; });
    return found == flows.end() ? nullptr : &*found;
  }
  void renumber(const Ip& to) {
    address = to;
    flows.clear();
  }
};

struct SiteNode {
  struct Session {
    PublicKey peer{};
    uint32_t remote_index = 0;
    Traffic traffic;
  };

  const PublicKey& key() const { return identity.public_key; }
  PathKind path(const SiteNode& peer) const { return core->path(peer.key()).kind; }
  bool admits(const HostPort& from, Instant now) {
    if (firewall != Firewall::kStateful) return firewall == Firewall::kOpen;
    const auto flow = flows.find(from);
    if (flow == flows.end() || now - flow->second > std::chrono::seconds(30)) return false;
    flow->second = now;
    return true;
  }

  KeyPair identity;
  HostPort address;
  std::optional<HostPort> second_address;    // Only nodes behind NAT know it.
  std::set<const SiteNode*> needs_second;    // These nodes cannot reach `address`.
  std::map<PublicKey, HostPort> remembered;  // where it last met its peers
  SiteRouter* router = nullptr;
  bool relay = false;
  // The host's firewall. A stateful one admits the datagrams of a flow that this node has begun.
  enum class Firewall : uint8_t { kOpen, kStateful, kClosed };
  Firewall firewall = Firewall::kOpen;
  std::map<HostPort, Instant> flows;  // by remote address, with the time of the last packet
  std::unique_ptr<TunnelCore> core;   // none: the node is down
  uint64_t starts = 0;
  std::map<uint32_t, Session> sessions;
  std::map<PublicKey, UseKeys> sealing;
  std::map<std::pair<HostPort, uint32_t>, HostPort> routes;
  std::map<PublicKey, size_t> received;  // frames, by sender
  size_t forwarded = 0;                  // records
  size_t packets_sent = 0;               // of any kind
  Instant report_at;
};

class SiteWorld {
 public:
  static constexpr uint16_t kPort = 7947;
  static constexpr size_t kMaxDatagram = 1472;
  static constexpr Duration kStep = std::chrono::milliseconds(100);

  explicit SiteWorld(uint64_t seed = 1) : rng(seed) {}

  SiteRouter& add_router(bool random_ports) {
    SiteRouter& router = routers_.emplace_back();
    router.address = next_public_address();
    router.random_ports = random_ports;
    return router;
  }
  // Every site has the same private subnet, and numbers its hosts from 2.
  SiteNode& add_node(SiteRouter* router = nullptr) {
    const auto neighbors = std::ranges::count(nodes, router, &SiteNode::router);
    SiteNode& node = nodes.emplace_back();
    crypto::SecretKey secret;
    rng.fill(secret);
    node.identity = KeyPair::from_secret(secret);
    node.router = router;
    node.address = {router != nullptr ? Ip::v4(0xc0a80102U + static_cast<uint32_t>(neighbors))
                                      : next_public_address(),
                    kPort};
    return node;
  }
  SiteNode& add_relay() {
    SiteNode& node = add_node();
    node.relay = true;
    return node;
  }
  Ip next_public_address() { return Ip::v4(0xc6336400U + ++last_address_); }

  void start_all() {
    for (SiteNode& node : nodes) start(node);
    run(std::chrono::seconds(1));
  }
  // Also restarts a node.
  void start(SiteNode& node) {
    stop(node);
    node.core = std::make_unique<TunnelCore>(node.identity, as_bytes("sites"), node.address, rng,
                                             now, WallTime{now.nanoseconds},
                                             TunnelTerms{1, Cipher::kChaCha20Poly1305});
    node.report_at = now + Duration(rng.below(1'000'000'000));
    ++node.starts;
    node.core->set_role({node.relay, node.router != nullptr, kMaxDatagram}, now);
    for (const SiteNode& peer : nodes) node.core->set_peer(as_known_to(node, peer), now);
    settle(node);
  }
  static void stop(SiteNode& node) {
    node.core.reset();
    node.sessions.clear();
    node.sealing.clear();
    node.routes.clear();
  }

  void send_frame(SiteNode& from, const SiteNode& to) {
    const auto use = from.sealing.find(to.key());
    if (use == from.sealing.end()) {
      from.core->want(to.key(), now);
      settle(from);
      return;
    }
    SiteNode::Session& session = from.sessions.at(use->second.index);
    ++session.traffic.sent;
    Bytes record(kSealing + kTrailer, 0x80);
    put_number(std::span(record).subspan(1, 3), session.remote_index);
    post(from, use->second.to, std::move(record));
  }
  // Sends a frame each way every kStep, and returns the longest time without one in one direction.
  Duration talk(SiteNode& a, SiteNode& b, Duration duration) {
    Duration longest{};
    Instant last_at_a = now;
    Instant last_at_b = now;
    for (const Instant end = now + duration; now < end;) {
      const size_t at_a = a.received[b.key()];
      const size_t at_b = b.received[a.key()];
      send_frame(a, b);
      send_frame(b, a);
      run(kStep);
      if (a.received[b.key()] > at_a) last_at_a = now;
      if (b.received[a.key()] > at_b) last_at_b = now;
      longest = std::max(longest, now - std::min(last_at_a, last_at_b));
    }
    return longest;
  }

  void run(Duration duration) {
    const Instant end = now + duration;
    for (int at_once = 0;; ++at_once) {
      Instant next = under_way_.empty() ? Instant::max() : under_way_.begin()->first;
      for (const SiteNode& node : nodes) {
        if (node.core) next = std::min({next, node.core->next_deadline(), node.report_at});
      }
      if (next > end) break;
      if (next > now) at_once = 0;
      SHOAL_CHECK(at_once < 100, "no core is due for ever");
      now = std::max(now, next);
      while (!under_way_.empty() && under_way_.begin()->first <= now) {
        arrive(under_way_.extract(under_way_.begin()).mapped());
      }
      for (SiteNode& node : nodes) {
        if (node.core) tick(node);
      }
    }
    now = end;
  }

  void settle(SiteNode& node) {
    for (TunnelEffect& effect : node.core->take_effects()) {
      if (auto* packet = std::get_if<SendPacket>(&effect)) {
        post(node, packet->to, std::move(packet->packet), packet->hops);
      } else if (const auto* keys = std::get_if<InstallKeys>(&effect)) {
        node.sessions[keys->index] = {keys->peer, keys->remote_index, {}};
      } else if (const auto* use = std::get_if<UseKeys>(&effect)) {
        SHOAL_CHECK(node.sessions.contains(use->index), "keys are installed before they are used");
        node.sealing[use->peer] = *use;
      } else if (const auto* revoked = std::get_if<RevokeKeys>(&effect)) {
        node.sessions.erase(revoked->index);
        std::erase_if(node.sealing,
                      [&](const auto& used) { return used.second.index == revoked->index; });
      } else if (const auto& route = std::get<SetRelayRoute>(effect); route.to) {
        node.routes[{route.from, route.session}] = *route.to;
      } else {
        node.routes.erase({route.from, route.session});
      }
    }
  }

  void post(SiteNode& sender, const HostPort& to, Bytes packet, uint8_t hops = 0) {
    ++sender.packets_sent;
    if (is_stream_address(to)) return post_on_stream(sender, to, std::move(packet));
    sender.flows[to] = now;
    const auto called = called_at_.find({&sender, to});
    const HostPort from = called == called_at_.end() ? sender.address : called->second;
    UnderWay sent{&sender, from, to, std::move(packet), nullptr};
    if (sender.router != nullptr && to.ip.bytes()[0] == 192) {
      sent.lan = sender.router;
    } else if (sender.router != nullptr) {
      if (!sender.router->carries(sent.packet.size(), sender.router->max_upstream)) return;
      sent.from = sender.router->out(sender.address, to, now, rng);
      if (hops != 0 || (to.ip == sender.router->address && !sender.router->hairpin)) return;
    }
    if (rng.below(100) < loss_percent) return;
    const Duration late(rng.below(static_cast<uint64_t>(jitter.count()) + 1));
    under_way_.emplace(now + (sent.lan != nullptr ? delay / 20 : delay) + late, std::move(sent));
  }

  SeededRng rng;
  Instant now{1'000'000'000};
  std::deque<SiteNode> nodes;
  Duration delay = std::chrono::milliseconds(10);
  Duration jitter{};
  uint64_t loss_percent = 0;
  // As in a worker, nodes without a router keep tunnels to the relays too, and may use streams.
  bool holds_relays = false;
  std::set<std::pair<const SiteNode*, const SiteNode*>> broken;  // from, to

 private:
  struct UnderWay {
    const SiteNode* sender;
    HostPort from;
    HostPort to;
    Bytes packet;
    SiteRouter* lan;  // none: on the internet
    SiteNode* stream_end = nullptr;
  };
  // Returns nothing for a node without an uplink.
  static std::optional<Ip> outside_address(const SiteNode& node) {
    if (node.router == nullptr) return node.address.ip;
    return node.router->has_uplink ? std::optional(node.router->address) : std::nullopt;
  }
  struct Stream {
    SiteNode* dialer;
    SiteNode* relay;
    Ip dialed_from;
    uint64_t starts;  // of both ends

    bool is_open() const {
      return outside_address(*dialer) == dialed_from && dialer->starts + relay->starts == starts;
    }
  };

  TunnelPeer as_known_to(const SiteNode& node, const SiteNode& peer) const {
    TunnelPeer known{peer.key(), peer.address, {}, peer.relay, peer.router != nullptr};
    if (holds_relays && peer.relay) {
      known.keep_alive = std::chrono::seconds(20);
      known.tcp_ports = {peer.address};
    }
    if (node.router == nullptr) return known;
    if (peer.second_address) known.other_addresses = {*peer.second_address};
    if (node.remembered.contains(peer.key()))
      known.other_addresses = {node.remembered.at(peer.key())};
    if (peer.relay) known.tcp_ports = {peer.address};
    return known;
  }

  void post_on_stream(SiteNode& sender, const HostPort& to, Bytes packet) {
    const auto deliver = [&](SiteNode* end, const HostPort& from) {
      under_way_.emplace(now + delay + jitter,
                         UnderWay{&sender, from, to, std::move(packet), nullptr, end});
    };
    for (size_t i = 0; i < streams_.size(); ++i) {
      const Stream& stream = streams_[i];
      if (!stream.is_open()) continue;
      const HostPort dialed = dialed_stream_address(stream.relay->key());
      const HostPort accepted = accepted_stream_address(i);
      if (stream.dialer == &sender && to == dialed) return deliver(stream.relay, accepted);
      if (stream.relay == &sender && to == accepted) return deliver(stream.dialer, dialed);
    }
    const std::optional<Ip> source = outside_address(sender);
    for (SiteNode& relay : nodes) {
      if (to != dialed_stream_address(relay.key()) || !relay.core || !source) continue;
      streams_.push_back({&sender, &relay, *source, sender.starts + relay.starts});
      return deliver(&relay, accepted_stream_address(streams_.size() - 1));
    }
  }

  void arrive(UnderWay sent) {
    if (SiteNode* const end = sent.stream_end) {
      if (end->core && !broken.contains({sent.sender, end}) && !broken.contains({end, sent.sender}))
        take(*end, sent);
      return;
    }
    for (SiteRouter& router : routers_) {
      if (sent.lan != nullptr || router.address != sent.to.ip) continue;
      if (!router.carries(sent.packet.size(), router.max_downstream)) return;
      const auto inside = router.in(sent.from, sent.to.port, now);
      if (!inside) return;
      sent.to = *inside;
      sent.lan = &router;
    }
    for (SiteNode& node : nodes) {
      const bool at_first = node.address == sent.to && !node.needs_second.contains(sent.sender);
      if (node.router != sent.lan || (!at_first && node.second_address != sent.to) || !node.core)
        continue;
      if (node.second_address) called_at_[{&node, sent.from}] = sent.to;
      if (!broken.contains({sent.sender, &node}) && node.admits(sent.from, now)) take(node, sent);
    }
  }
  void take(SiteNode& node, const UnderWay& sent) {
    const auto header = parse_record(sent.packet);
    if (!header) {
      node.core->receive(sent.from, sent.packet, now);
      settle(node);
    } else if (const auto route = node.routes.find({sent.from, header->session});
               route != node.routes.end()) {
      ++node.forwarded;
      post(node, route->second, sent.packet);
    } else if (const auto found = node.sessions.find(header->session);
               found != node.sessions.end()) {
      ++found->second.traffic.received;
      ++node.received[found->second.peer];
    }
  }
  void tick(SiteNode& node) {
    if (node.report_at <= now) {
      node.report_at = now + std::chrono::seconds(1);
      for (const auto& [index, session] : node.sessions) {
        node.core->note_traffic(session.peer, index, session.traffic, now);
      }
    }
    if (node.core->next_deadline() <= now) node.core->tick(now);
    settle(node);
  }

  std::deque<SiteRouter> routers_;
  std::vector<Stream> streams_;
  // A node answers each address from the one of its own that was called.
  std::map<std::pair<const SiteNode*, HostPort>, HostPort> called_at_;
  uint32_t last_address_ = 0;
  std::multimap<Instant, UnderWay> under_way_;
};

}  // namespace shoal::vxlan
