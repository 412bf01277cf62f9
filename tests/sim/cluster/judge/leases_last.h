// A lease belongs to the container, not to its process.
//
// A container that is due keeps its leases, addresses and MACs, and runs again with or without a
// manager. A stopped container holds no lease, and gets its last address back if that is free. A
// container that was disconnected by force stays so, and a node that knows of its removal starts
// no container on an overlay.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster/judge/container_truth.h"

namespace shoal::cluster_sim::judge {

class LeasesLast {
 public:
  LeasesLast(const Truth& truth, ContainerTruth& containers, Verdicts& verdicts)
      : truth_(truth),
        containers_(containers),
        verdicts_(verdicts),
        down_(verdicts),
        left_over_(verdicts) {}

  void applied(const std::vector<manager::Change>& changes);
  void recovered();
  void starting(HostIndex host, const Container& container);
  void check();

 private:
  // A container's past on one network.
  struct Past {
    std::map<Ip, Instant> addresses;  // with the time of their latest allocation
    Instant released = kLongAgo;      // other than by force
    Instant banned = kLongAgo;        // It was disconnected by force while it was due.
  };

  Past& past_of(const ContainerFacts& facts, const NetworkId& network) {
    return pasts_[{facts.asked->id, network}];
  }
  bool was_forced(const manager::Endpoint& lease) const;
  bool is_free_for(const ContainerFacts& facts, const NetworkId& network, const Ip& address) const;
  void released(const ContainerFacts& facts, const manager::Endpoint& lease);
  void allocated(const ContainerFacts& facts, const manager::Endpoint& lease);
  std::string circumstance(const Standalone& container) const;
  void check_restarts(const ContainerFacts& facts);
  void check_kept(const ContainerFacts& facts);
  void check_runs(const ContainerFacts& facts);
  void check_left_over(const ContainerFacts& facts, const manager::Endpoint& lease);

  const Truth& truth_;
  ContainerTruth& containers_;
  Verdicts& verdicts_;
  std::map<std::pair<std::string, NetworkId>, Past> pasts_;
  std::set<EndpointId> known_;
  std::set<EndpointId> replaced_;  // Their containers have got other leases since.
  // These leases should have had another address, which matters once a container uses them.
  std::map<EndpointId, Ip> displaced_;
  std::map<std::string, uint64_t> boots_;  // of each container's host at its latest start
  Clocks<std::string> down_;
  Clocks<EndpointId> left_over_;
};

}  // namespace shoal::cluster_sim::judge
