// NatSites knows the addresses at which other nodes reach this node's overlays. They depend on the
// host's own address, and on which nodes the leader has found behind NAT. The strand owns it.
#pragma once

#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "base/types/health_warning.h"
#include "worker/overlay/gossip_membership.h"
#include "worker/overlay/kernel_sync.h"
#include "worker/overlay/peers.h"
#include "worker/overlay/reconcile/peer_moves.h"
#include "worker/overlay/reconcile/site_addresses.h"

namespace shoal::worker {

class NatSites {
 public:
  // The addresses are those of set_data_path(). `on_moved` is called when vtep_on() may have
  // changed, so that the endpoints must be announced again.
  NatSites(WorkerContext& context, const Ip& advertised, const Ip& local, Peers& peers,
           GossipMembership& membership, KernelSync& kernel, std::function<void()> on_moved);

  // Applies the nodes of the catalogue.
  void update();
  // Announces this host's endpoints at `advertised`, and binds the overlays to `local`. Returns
  // whether `advertised` is new.
  bool set_data_path(const Ip& advertised, const Ip& local);
  // Returns the address that this node's endpoint records name on a network.
  Ip vtep_on(const NetworkId& id) const;
  // Sets the addresses and the site of `state`.
  void fill(WorkerState& state) const;
  void set_addresses(SiteAddresses addresses);
  // A handshake moves the peer's tunnel to this host, so a host that may be a clone opens none.
  void allow_tunnels(bool allowed);
  // Returns the other nodes. They change only with the catalogue and with addresses_version().
  std::vector<TunnelHost> tunnel_hosts() const;
  uint64_t addresses_version() const { return addresses_version_; }

  // The paths show how the tunnel reached its peers in the data plane's latest periodic pass.
  void set_tunnel_paths(TunnelPaths paths);
  const TunnelPaths& tunnel_paths() const { return tunnel_paths_; }
  // Returns null if the tunnel has no path to `peer`.
  const TunnelPath* path_to(const NodeId& peer) const;
  // Returns nothing unless the path to `peer` is relayed.
  std::optional<NodeId> relay_of(const NodeId& peer) const;
  // Returns the warnings about nodes behind NAT, and about the `networks` that do not reach them.
  std::vector<HealthWarning> warnings(const std::vector<OverlayNetwork>& networks) const;

 private:
  void hosts_changed();

  WorkerContext& context_;
  Peers& peers_;
  GossipMembership& membership_;
  KernelSync& kernel_;
  const std::function<void()> on_moved_;
  Ip advertised_;
  Ip local_;
  Site site_;
  TunnelPaths tunnel_paths_;
  std::map<NodeId, Instant> over_tcp_since_;  // of the peers at the other end of a stream
  SiteAddresses addresses_;
  PeerMoves moves_;
  bool tunnels_allowed_ = true;
  uint64_t addresses_version_ = 0;
};

}  // namespace shoal::worker
