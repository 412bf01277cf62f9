// Machine is what a simulated host keeps while its daemon restarts.
#pragma once

#include <vector>

#include "tests/sim/cluster/fakes/containerd.h"
#include "tests/sim/cluster/fakes/kernel.h"
#include "tests/sim/cluster/fakes/storage.h"

namespace shoal::cluster_sim {

struct Machine {
  explicit Machine(World& world) : disk(world, true), containerd(world) {}

  HostIndex index = 0;
  manager::Node node;              // as the host describes itself
  std::vector<HostPort> managers;  // The host was told of these when it joined.
  ClusterId cluster;
  bool checks_paths = false;  // Its daemons read this when they start.
  uint64_t boots = 0;
  bool daemon_ran_since_boot = false;

  Cpu cpu;
  Device disk;
  ManagerFiles manager_files;
  WorkerFiles worker_files;
  KernelTables kernel;
  Containerd containerd;

  bool is_manager() const { return node.spec.role == manager::Role::kManager; }
};

}  // namespace shoal::cluster_sim
