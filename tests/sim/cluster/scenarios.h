// Scripted runs. Each one shows how the cluster should behave under one partial failure.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "tests/sim/cluster/engine/world.h"
#include "tests/sim/cluster/report.h"

namespace shoal::cluster_sim {

struct Scenario {
  std::string_view name;
  // Throws SetUpFailed, also if the scenario's control fails: the same steps without the fault.
  Report (*run)(World& world) = nullptr;
  // A scenario that works with any number of hosts has this function instead.
  Report (*run_on)(World& world, size_t hosts) = nullptr;
  uint64_t first_seed = 1;  // It applies without --seed.
};

std::span<const Scenario> scenarios();

}  // namespace shoal::cluster_sim
