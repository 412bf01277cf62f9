// Run is a formed cluster with its operator and its checker.
#pragma once

#include <cstdint>

#include "tests/sim/cluster/checker.h"
#include "tests/sim/cluster/operator.h"

namespace shoal::cluster_sim {

struct Run {
  // Throws SetUpFailed.
  Run(World& world, const ClusterShape& shape)
      : world(world), cluster(world, shape), checker(cluster, ledger), user(cluster) {
    user.form_cluster();
  }

  World& world;
  Ledger ledger;
  Cluster cluster;
  Checker checker;
  Operator user;
};

}  // namespace shoal::cluster_sim
