// The containers of one host, which outlive its daemon, and the daemon's access to them.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/cluster/fakes/device.h"
#include "worker/sandbox/sandboxes.h"
#include "worker/tasks/host_probes.h"
#include "worker/tasks/task_runtime.h"

namespace shoal::cluster_sim {

struct Container {
  worker::ContainerNews record;
  manager::TaskId task;
  std::string service;
  std::vector<Ip> addresses;  // while it runs
  Instant serves_from;

  bool runs() const;
  bool serves(Instant now) const { return runs() && serves_from <= now; }
};

struct Containerd {
  // It sees what a daemon does to the containers.
  struct Observer {
    std::function<void(const Container&)> starting;
    std::function<void(const Container&)> stopping;
  };

  explicit Containerd(World& world) : device(world, false) {}
  // The container's process ends by itself, or with its host.
  void exit(Container& container, int code);

  Device device;
  Duration warm_up{};                    // A container's process listens this long after its start.
  std::set<std::string> missing_images;  // The host can get every other image.
  bool processes_fail = false;           // A container's process exits right after its start.
  Observer observer;
  std::map<std::string, Container> containers;  // by ID
  uint64_t changes = 0;
  // The daemon that runs now sets it.
  std::function<void(const std::string& id)> on_exit;
};

// The tasks' endpoints are attached through `sandboxes`. A new container's files need `disk`.
std::unique_ptr<worker::TaskRuntime> make_fake_runtime(Containerd& containerd, Device& disk,
                                                       Process& process,
                                                       worker::Sandboxes& sandboxes);
std::unique_ptr<worker::HostProbes> make_fake_probes(Containerd& containerd, Device& disk,
                                                     Process& process);

}  // namespace shoal::cluster_sim
