// Overlays hold. Two attached endpoints on healthy nodes that reach each other have each other's
// name, address and key. A peer that knows of a node's removal refuses it. No address has two
// owners, and if a forced disconnect has caused that, the peers use the later lease.
//
// Each of the three may take 30 s. SoleOwners also checks the addresses of tasks, without any
// delay.
#pragma once

#include <map>
#include <optional>
#include <utility>

#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/judge/container_truth.h"

namespace shoal::cluster_sim::judge {

class OverlaysHold {
 public:
  OverlaysHold(const Truth& truth, const ContainerTruth& containers, Verdicts& verdicts)
      : truth_(truth),
        containers_(containers),
        verdicts_(verdicts),
        pairs_(verdicts),
        removals_(verdicts),
        addresses_(verdicts) {}

  void check();

 private:
  using HostPair = std::pair<HostIndex, HostIndex>;

  // Returns what the client lacks of the endpoint on that host, or null.
  const char* lack_of(const Client& client, HostIndex host,
                      const worker::LocalEndpoint& endpoint) const;
  void compare(const Client& client, HostIndex host);
  bool knows_of_removal(HostIndex peer, HostIndex removed) const;
  void check_removal(HostIndex peer, HostIndex removed);
  // Returns why `host` may keep its endpoint, although `rival` has another with the same address.
  std::optional<Exception> excuse_for(HostIndex host, const EndpointId& id, HostIndex rival) const;
  void check_addresses();

  const Truth& truth_;
  const ContainerTruth& containers_;
  Verdicts& verdicts_;
  Clocks<std::pair<HostIndex, EndpointId>> pairs_;
  Clocks<HostPair> removals_;
  Clocks<std::pair<NetworkId, Ip>> addresses_;
  uint64_t compared_ = 0;  // in this round
};

}  // namespace shoal::cluster_sim::judge
