// The membership core's steps on the state directory of a simulated host.
#pragma once

#include <memory>

#include "tests/sim/cluster/daemon_context.h"

namespace shoal::cluster_sim {

std::unique_ptr<node::membership::DiskSteps> make_disk_steps(DaemonContext& context);

}  // namespace shoal::cluster_sim
