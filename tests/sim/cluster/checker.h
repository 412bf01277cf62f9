// Checker holds a run to the cluster's promises. It judges by what really runs and what can reach
// what, and calls none of Shoal's decisions. Each property has a file in judge/.
#pragma once

#include <array>
#include <memory>
#include <string>

#include "tests/sim/cluster/cluster.h"
#include "tests/sim/cluster/ledger.h"
#include "tests/sim/cluster/report.h"

namespace shoal::cluster_sim {

class Checker {
 public:
  // A search must meet these keys of Report::seen, or a property was never put to the test.
  static constexpr std::array kSituations = {"a node is declared down",
                                             "a node returns",
                                             "a task starts",
                                             "a task is stopped for an update",
                                             "a task is stopped for fewer replicas",
                                             "a task is stopped for a drain",
                                             "a task is stopped for being extra",
                                             "a task is stopped for a fault of its node",
                                             "an extra task is created",
                                             "an eviction is undone",
                                             "a service loses its last task",
                                             "a client uses the mesh",
                                             "a client uses a virtual IP",
                                             "a client uses DNS",
                                             "two endpoints are compared",
                                             "a peer knows of a removal",
                                             "a container restarts without a manager",
                                             "a container boots without a manager",
                                             "a container gets its last address back",
                                             "a container's last address is taken",
                                             "a client resolves a container's name",
                                             "two leases have one address",
                                             "a cluster is recovered",
                                             "a lease is newer than the backup",
                                             "two hosts send by different transports",
                                             "an update of a network is refused",
                                             "an update of a network leaves a node behind",
                                             "a task starts on a copy of the rows",
                                             "a move is given up",
                                             "a move goes back"};

  // It must be created before the first daemon starts. From then on, it checks that addresses and
  // slots have one owner, that no task is stopped without a reason, the updates of networks, and
  // each start of the database.
  Checker(Cluster& cluster, Ledger& ledger);
  ~Checker();
  Checker(const Checker&) = delete;
  Checker& operator=(const Checker&) = delete;

  // Also judges the five outcomes and the containers' leases for the rest of the run. Their cost is
  // quadratic in the hosts.
  void watch_outcomes();
  // Runs the world until the cluster has been at rest for a while, or reports a violation and
  // returns false.
  bool expect_rest(Duration timeout);
  // Reports a violation unless the database runs on the only live copy of its rows.
  void expect_one_copy();

  // The report keeps the first violation of each kind.
  void violation(const std::string& kind, const std::string& text);
  const Report& report() const;

 private:
  struct Parts;

  std::unique_ptr<Parts> parts_;
};

}  // namespace shoal::cluster_sim
