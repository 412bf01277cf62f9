// PeerTracker receives what gossip reports about the other nodes. It stores their endpoints in
// Peers, passes the evidence about their liveness to PeerLiveness, and carries out the effects.
// The strand owns it.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>

#include "worker/overlay/gossip_membership.h"
#include "worker/overlay/kernel_sync.h"
#include "worker/overlay/lan/lan_channel.h"
#include "worker/overlay/peers.h"
#include "worker/service/peer_liveness.h"
#include "worker/service/peer_outages.h"
#include "worker/service/services.h"

namespace shoal::worker {

class PeerTracker final : public gossip::Observer {
 public:
  // After a start, the kernel still holds the peers of the previous process. Gossip has this long
  // to confirm them, and a node that returns from a failure has as long to announce its endpoints.
  // Gossip needs a few rounds, and a leftover entry does no harm meanwhile.
  static constexpr Duration kAdoptGrace = std::chrono::seconds(10);

  PeerTracker(WorkerContext& context, PeerLiveness& liveness, Peers& peers, LanChannel& lan,
              Services& services, KernelSync& kernel);

  // Begins the grace period. `membership` outlives this object.
  void start(const GossipMembership& membership);
  // See PeerLiveness for these three.
  void on_beacons(const NodeId& node, std::optional<WallTime> until);
  void on_daemon_runs(const NodeId& node);
  void on_removed(const NodeId& node);

  const PeerLiveness& liveness() const { return liveness_; }
  const Peers& endpoints() const { return peers_; }
  const PeerOutages& outages() const { return outages_; }
  // Whether the grace period is over, so that an endpoint that is not in Peers does not exist.
  bool knows_peers() const { return adopted_; }
  // Whether an endpoint on the network has the address. It returns true until knows_peers().
  bool may_have(const NetworkId& network, const Ip& ip) const;
  uint64_t bad_records() const { return bad_records_; }

 private:
  void on_entry(const NetworkId& network, const std::string& key, const NodeId& owner,
                const Bytes& value) override;
  void on_entry_removed(const NetworkId& network, const std::string& key,
                        const NodeId& owner) override;
  void on_member(const gossip::MemberInfo& member) override;
  void on_healed(const NodeId& member) override;
  void on_note(const NodeId& from, const Bytes& body) override;
  void on_marked_datagram(const HostPort& from, ByteView datagram) override;

  void apply(const NodeId& node, const PeerEffects& effects);
  void update_kept_backends(const NodeId& node);
  void check_new_nodes(const AssignmentChange& change, const GossipMembership& membership);
  void adopt_later(const GossipMembership& membership);
  void adopt(const GossipMembership& membership);

  WorkerContext& context_;
  PeerLiveness& liveness_;
  Peers& peers_;
  LanChannel& lan_;
  Services& services_;
  KernelSync& kernel_;
  const std::unique_ptr<Timer> adopt_timer_;
  const std::unique_ptr<Timer> return_timer_;
  PeerOutages outages_;
  std::set<NodeId> nodes_with_backends_;
  bool adopt_pending_ = false;  // adopt_timer_ is set.
  bool adopted_ = false;
  uint64_t bad_records_ = 0;
};

}  // namespace shoal::worker
