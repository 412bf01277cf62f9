// gRPC between a worker and a manager's dispatcher, on the simulated network. The messages travel
// encoded, and each call has a connection of its own.
#pragma once

#include "manager/dispatcher/leader_link.h"
#include "tests/sim/cluster/fakes/network.h"
#include "worker/session/manager_channel.h"

namespace shoal::cluster_sim {

worker::ConnectToManager fake_channels(Network& network, Process& process);
manager::LeaderLink fake_leader_link(Network& network, Process& process);

}  // namespace shoal::cluster_sim
