// Balance is the port through which Services programs the VIPs of a namespace.
//
// Thread rule: the strand makes every call, and the callbacks run on the strand.
#pragma once

#include <functional>
#include <vector>

#include "base/types/result.h"
#include "worker/service/balance/departed_backends.h"
#include "worker/service/balance/service_map.h"
#include "worker/types/state.h"

namespace shoal::worker {

// What leads to services by their VIPs (worker/service/balance/balancer.h). What is told is done in
// order.
class Balance {
 public:
  virtual ~Balance() = default;
  // That namespace is on these networks from now on. Without any, nothing of ours stays in it.
  virtual void lead(const NamespaceRef& space, std::vector<NetworkId> networks,
                    std::function<void(Status)> done) = 0;
  // `done` (may be empty) when every namespace on their networks follows.
  virtual void change(std::vector<VipChange> changes, std::function<void()> done) = 0;
  // Deletes the conntrack entries of these backends, after all earlier changes.
  virtual void reset_flows(LostBackends lost) = 0;
};

}  // namespace shoal::worker
