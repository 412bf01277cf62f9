// BridgeGuard keeps the spoof check of all local bridge networks (worker/kernel/guard.h). The same
// table isolates the ports of bridges with enable_icc=false. It exists while any bridge needs it.
// Single-threaded; the HostEngine owns it.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "worker/host/hostnet/host_state.h"
#include "worker/kernel/guard.h"

namespace shoal::worker {

class BridgeGuard {
 public:
  // `changed` includes every endpoint that differs from the previous state.
  void set_state(const HostState& state, const std::set<EndpointId>& changed);
  // As Guard's, but extend() also removes a table that no bridge needs.
  Result<Guard::Change> extend(const vxlan::NamespaceFd& host, bool look);
  Guard::Change prune() { return guard_.prune(); }
  const Guard& guard() const { return guard_; }
  // Returns the endpoint as the kernel should have it. With br_netfilter, the kernel's isolation
  // flag would block a published port, so such a port relies on the table while that works.
  vxlan::DesiredEndpoint effective(vxlan::DesiredEndpoint endpoint) const;

 private:
  struct Port {
    NetworkId network;
    vxlan::GuardMember member;
  };

  void set_networks(const HostNetworks& networks);

  Guard guard_{vxlan::GuardRules{.isolation = true}};
  std::shared_ptr<const HostNetworks> networks_;
  std::map<NetworkId, vxlan::GuardMember> gateways_;  // of the networks that have the check
  std::map<EndpointId, Port> ports_;
  std::set<EndpointId> isolated_;
};

}  // namespace shoal::worker
