// EdgePolicy keeps the network policies of the workloads on this host's bridges in the tables
// "shoal-edge" (vxlan/filter/edge_table.h). Single-threaded; the HostEngine owns it.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "worker/host/hostnet/host_state.h"
#include "worker/kernel/allow_lists.h"
#include "worker/kernel/edge_filter.h"

namespace shoal::worker {

// Returns the addresses that an endpoint has on its bridge, including its link-local one.
std::vector<Ip> bridge_addresses(const vxlan::DesiredEndpoint& endpoint);

// Returns the elements for the endpoints of `state` that have a policy. It is pure.
std::vector<vxlan::MapElement> edge_elements(const HostState& state, AllowLists& lists);

class EdgePolicy {
 public:
  EdgePolicy();

  // `changed` includes every endpoint that differs from the previous state.
  void set_state(const HostState& state, const std::set<EndpointId>& changed);
  EdgeFilter& filter() { return filter_; }
  std::vector<Error> problems() const { return lists_.problems(); }

 private:
  std::set<EndpointId> guarded_;  // the endpoints with a policy
  std::shared_ptr<const HostNetworks> networks_;
  std::shared_ptr<const std::vector<Ip>> cluster_addresses_;
  AllowLists lists_;
  EdgeFilter filter_;
};

}  // namespace shoal::worker
