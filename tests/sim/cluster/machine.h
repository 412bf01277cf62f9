// Machine is what a simulated host keeps while its daemon restarts.
#pragma once

#include <vector>

#include "tests/sim/cluster/fakes/containerd.h"
#include "tests/sim/cluster/fakes/data_plane_tables.h"
#include "tests/sim/cluster/fakes/kernel_tables.h"
#include "tests/sim/cluster/fakes/storage.h"

namespace shoal::cluster_sim {

struct Machine {
  explicit Machine(World& world) : disk(world, true), containerd(world, kernel) {}

  // Call it after the host's processes have ended. The faults stay as they are.
  void lose_power() {
    ++boots;
    daemon_ran_since_boot = false;
    containerd.lose_power();
    kernel.reboot();
    if (loses_unsynced_files) worker_files.unsynced.lose(containerd.world);
    worker_files.unsynced.sync();
  }

  void clear_faults() {
    cpu.slowdown = 1;
    cpu.quota.reset();
    cpu.paused = false;
    for (Device* device : {&disk, &containerd.device}) {
      device->set_slowdown(1);
      device->set_hung(false);
    }
    disk.set_full(false);
    containerd.absent = false;
    kernel.calls_fail = false;
    kernel.taken_ports.clear();
    autolock = false;
  }

  HostIndex index = 0;
  manager::Node node;              // as the host describes itself
  std::vector<HostPort> managers;  // The host was told of these when it joined.
  ClusterId cluster;
  bool checks_paths = false;          // Its daemons read this when they start.
  bool autolock = false;              // Its manager starts only with the unlock key.
  bool loses_unsynced_files = false;  // in a power failure
  uint64_t boots = 0;
  bool daemon_ran_since_boot = false;

  Cpu cpu;
  Device disk;
  ManagerFiles manager_files;
  WorkerFiles worker_files;
  KernelTables kernel;
  DataPlaneTables data_plane;
  Containerd containerd;

  bool is_manager() const { return node.spec.role == manager::Role::kManager; }
};

}  // namespace shoal::cluster_sim
