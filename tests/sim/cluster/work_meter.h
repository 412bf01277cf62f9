// WorkMeter counts what the daemons of three roles do. Messages and bytes come from the simulator.
// Instructions are counted only under callgrind; CMakeLists.txt has the command.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

#include "tests/sim/cluster/cluster.h"

namespace shoal::cluster_sim {

class WorkMeter {
 public:
  static constexpr std::array<std::string_view, 3> kRoles = {"leader", "worker", "bystander"};
  static constexpr std::array<std::string_view, 3> kUnits = {"instructions", "messages", "bytes"};
  using Hosts = std::array<std::vector<HostIndex>, kRoles.size()>;
  using Counts = std::array<std::array<uint64_t, kUnits.size()>, kRoles.size()>;

  // Returns the work of the hosts while `event` runs the world.
  static Counts measure(Cluster& cluster, const Hosts& hosts, const Job& event);
  // Lets the simulator run faster until the next measurement, which then takes seconds to begin.
  static void rest();
};

}  // namespace shoal::cluster_sim
