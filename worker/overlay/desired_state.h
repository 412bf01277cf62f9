// DesiredState builds the state that the data plane must give the kernel. It keeps the local
// endpoints, their networks and the tunnel hosts between builds, and updates only what has changed.
// A change of a service's backends is not part of that state, and starts no pass.
// The strand owns it.
#pragma once

#include <map>
#include <vector>

#include "worker/overlay/nat_sites.h"
#include "worker/overlay/peer_tracker.h"

namespace shoal::worker {

class PolicyResolver;

class DesiredState {
 public:
  struct Sources {
    PolicyResolver& policies;
    const Peers& peers;
    LanChannel& lan;
    const PeerTracker& tracker;
    const GossipMembership& membership;
    const NatSites& sites;
  };

  DesiredState(WorkerContext& context, KernelSync& kernel, const Sources& sources);

  WorkerState build();
  // The catalogue has gained a network outside of an update.
  void invalidate_networks() { networks_stale_ = true; }
  // Returns the networks of the latest build.
  const std::vector<OverlayNetwork>& networks() const { return kept_.networks; }

 private:
  void update_endpoints();
  bool concerns_networks(const AssignmentChange& change);
  void update_networks();

  WorkerContext& context_;
  const Sources sources_;
  WorkerState kept_;  // It has only the local endpoints, their networks and the tunnel hosts.
  std::map<NetworkId, size_t> endpoints_on_;
  std::map<EndpointId, DepartedEndpoint> suspended_;
  std::map<NetworkId, SharedList<Ip>> vips_;  // of the networks in endpoints_on_
  bool networks_stale_ = true;
  std::pair<bool, bool> network_kinds_;  // The cluster has encrypted ones, and clear ones.
  bool hosts_stale_ = true;
  uint64_t addresses_version_ = 0;
};

}  // namespace shoal::worker
