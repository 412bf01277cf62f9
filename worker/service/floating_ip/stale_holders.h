// StaleHolders finds the floating IPs whose holder forwards by outdated tables.
//
// While a holder's daemon is down or hung, the node keeps its address, its tables and its fitness.
// That is right until a task that it knows leaves the service, or the service gets another port.
// Only the other nodes can notice that. Pure.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "worker/service/floating_ip/status.h"
#include "worker/service/peer_liveness.h"

namespace shoal::worker {

class StaleHolders {
 public:
  std::set<Ip> update(const std::vector<const ServiceView*>& services,
                      const std::vector<FloatingIpStatus>& statuses, const PeerLiveness& liveness);

 private:
  // What a service had when gossip marked the holder failed. Both lists are sorted.
  struct Tables {
    std::vector<TaskId> tasks;
    std::vector<manager::ServicePort> ports;
  };
  struct Frozen {
    NodeId holder{};
    std::map<ServiceId, Tables> services{};
  };

  static Tables tables_of(const ServiceView& service);

  std::map<Ip, Frozen> frozen_;
};

}  // namespace shoal::worker
