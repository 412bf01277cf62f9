// ActiveFaults applies the lasting faults of a plan. They may overlap in any way: whenever one
// begins or ends, the state of every host and of the network is derived from those that remain.
#pragma once

#include <list>
#include <memory>

#include "tests/sim/cluster/cluster.h"
#include "tests/sim/cluster/search/plan.h"

namespace shoal::cluster_sim {

class ActiveFaults {
 public:
  explicit ActiveFaults(Cluster& cluster) : cluster_(cluster) {}

  // The fault ends by itself, unless it lasts forever.
  void begin(const Step& step, HostIndex host, HostIndex peer);

 private:
  struct Fault {
    Step step;
    HostIndex host = 0;
    HostIndex peer = 0;
    Instant boots_at;  // for a reboot or a blackout
    std::shared_ptr<Quota> quota;
  };

  void pause_leader(Duration interval, Instant until);
  void reconcile();
  void apply_to_host(const Fault& fault);
  void apply_to_network(const Fault& fault);
  void switch_power(HostIndex host);

  Cluster& cluster_;
  std::list<Fault> active_;
};

}  // namespace shoal::cluster_sim
