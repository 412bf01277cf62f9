// WorkerDaemon wires the production parts of a worker to a simulated host, as WorkerPart does to a
// real one. It decides nothing.
#pragma once

#include <memory>

#include "manager/dispatcher/life_signs.h"
#include "tests/sim/cluster/data_plane.h"
#include "tests/sim/cluster/fakes/network.h"
#include "tests/sim/cluster/machine.h"

namespace shoal::cluster_sim {

// Its gossip is also the evidence that the host's manager has of the other nodes.
std::unique_ptr<manager::LifeSigns> start_worker_daemon(Machine& machine, Network& network,
                                                        Process& process, DataPlane& data_plane);

}  // namespace shoal::cluster_sim
