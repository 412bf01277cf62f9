// Machine is what a simulated host keeps while its daemon restarts.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "node/membership/steps.h"
#include "tests/sim/cluster/fakes/containerd.h"
#include "tests/sim/cluster/fakes/data_plane_tables.h"
#include "tests/sim/cluster/fakes/kernel_tables.h"
#include "tests/sim/cluster/fakes/network.h"
#include "tests/sim/cluster/fakes/storage.h"

namespace shoal::cluster_sim {

struct Machine {
  explicit Machine(World& world) : disk(world, true), containerd(world, kernel) {}

  // Call it after the host's processes have ended. The faults stay as they are.
  void lose_power() {
    ++boots;
    fuse = {};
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
  manager::Node node;  // It has the host's description, and the ID of its latest certificate.
  ClusterPorts ports;  // The operator names these in an init or a join.
  bool checks_paths = false;          // Its daemons read this when they start.
  bool autolock = false;              // Its manager starts locked, and nobody unlocks it.
  bool loses_unsynced_files = false;  // in a power failure
  uint64_t boots = 0;
  bool daemon_ran_since_boot = false;
  // The power fails when the membership core is about to begin this many more parts of its work.
  struct Fuse {
    uint32_t parts = 0;
    Job blow;
  } fuse;

  Cpu cpu;
  Device disk;
  std::optional<node::Identity> identity;  // node.state
  std::set<node::membership::File> markers;
  std::optional<node::membership::Snapshot> damaged_state;  // This much of it can be read.
  ManagerFiles manager_files;
  WorkerFiles worker_files;
  KernelTables kernel;
  DataPlaneTables data_plane;
  Containerd containerd;

  std::string manager_dir() const { return host_name(index) + "/manager"; }
};

}  // namespace shoal::cluster_sim
