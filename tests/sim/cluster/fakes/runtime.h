// A daemon's access to the containerd and the disk of its simulated host.
#pragma once

#include <memory>

#include "tests/sim/cluster/fakes/containers.h"
#include "worker/tasks/host_probes.h"
#include "worker/tasks/task_runtime.h"

namespace shoal::cluster_sim {

// Both results must live until the process has exited.
std::unique_ptr<worker::TaskRuntime> make_fake_runtime(Containerd& containerd, Process& process,
                                                       FakeContainers& containers);
std::unique_ptr<worker::HostProbes> make_fake_probes(Containerd& containerd, Device& disk,
                                                     Process& process);

}  // namespace shoal::cluster_sim
