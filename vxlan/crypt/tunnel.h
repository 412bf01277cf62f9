// Tunnel: the data path of a node's tunnels (node_tunnel.h). It carries the frames of encrypted
// overlays, one packet to a record (record.h), and is told the keys.
//
//     TAP device of an overlay  ⇄  lanes, a thread each  ⇄  one UDP port of the node
//
// Fails closed: a frame for a peer without keys waits or is dropped, and there is no way for it to
// leave but sealed. Any thread may call. Changes of sessions and forwarding apply to every packet
// that a lane reads after the call, and do not wait for the lanes, which may get no CPU for a
// while. The other calls wait until all lanes have done as told. No call from within LaneEvents,
// but send().
#pragma once

#include <map>

#include "vxlan/crypt/lane.h"
#include "vxlan/crypt/tap.h"

namespace shoal::vxlan {

struct TunnelOptions {
  HostPort local;    // port 0: any
  size_t lanes = 1;  // as many as cores that it may use; at most kMaxLanes
  LaneEvents events;
};

class Tunnel {
 public:
  // Opens the port inside `underlay` and starts the lanes.
  static Result<std::unique_ptr<Tunnel>> start(const NamespaceFd& underlay, TunnelOptions options);
  // Starts a lane for each of these sockets of open_tunnel_port(). It needs no privileges.
  static Result<std::unique_ptr<Tunnel>> start(std::vector<UniqueFd> sockets,
                                               const LaneEvents& events);
  // Stops them. The TAP devices stay.
  ~Tunnel() = default;

  // As NodeTunnel's, all six.
  Status add_network(Vni vni, const NamespaceFd& space, const std::string& ifname, size_t mtu);
  Status add_device(Vni vni, Tap tap, size_t mtu);
  bool keep_device(Vni vni, size_t mtu);
  void remove_network(Vni vni);
  void set_forwarding(Vni vni, TunnelForwarding forwarding);
  void change_hosts(Vni vni, const HostChanges& changes);
  void change_peers(Vni vni, const PeerChanges<PeerNumber>& changes);

  // Records of the session are opened from now on; one before it is kept until it is removed.
  Status add_session(const TunnelSession& session);
  // Records to its peer are sealed with it from now on.
  void seal_with(uint32_t receive_id, const HostPort& to);
  void remove_session(uint32_t receive_id);
  void set_relay_route(const SetRelayRoute& route);
  // Waits until all lanes have applied the changes so far.
  void flush();
  // Nothing went through a session that is not there.
  SessionTraffic traffic(uint32_t receive_id);

  // A message of a handshake, from the port that records come from too.
  // `hops` is its TTL, or 0 for the default.
  Status send(const HostPort& to, ByteView message, uint8_t hops = 0);
  TunnelCounters counters();
  uint16_t port() const;
  SidePaths& side() { return side_; }

 private:
  Tunnel() = default;
  void drop_network(Vni vni);
  bool has_device(Vni vni);
  void serve(Vni vni, Tap tap, size_t mtu);
  void on_lanes(const std::function<void(Lane&)>& change);
  void post_to_lanes(const std::function<void(Lane&)>& change);

  struct Device {
    NamespaceIdentity space;
    std::string ifname;
  };

  SidePaths side_;
  std::mutex guard_;  // of what follows: callers come one by one
  std::map<Vni, Device> networks_;
  std::map<uint32_t, std::shared_ptr<SharedSession>> sessions_;  // by receive_id
  std::vector<std::unique_ptr<Lane>> lanes_;
};

}  // namespace shoal::vxlan
