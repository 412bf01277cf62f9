// The faults of a random run.
#pragma once

#include <string>
#include <vector>

#include "tests/sim/cluster/run.h"

namespace shoal::cluster_sim {

struct InjectedFault {
  HostIndex host = 0;
  bool in_network = false;  // It affects the host's ports or paths.
  Instant until;
};

std::vector<std::string> fault_names();

// Injects one fault, tells the checker which hosts it may keep from the leader, and returns the
// fault's name. Cluster::repair() must end it at `until`.
std::string inject_fault(Run& run, Instant until, std::vector<InjectedFault>& injected);

}  // namespace shoal::cluster_sim
