#include "tests/sim/cluster/scenarios.h"

#include <vector>

#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {

std::span<const Scenario> scenarios() {
  static const std::vector<Scenario> kAll = [] {
    std::vector<Scenario> all;
    for (const auto& group : {
             bounds_scenarios(),      elections_scenarios(),       eviction_scenarios(),
             growth_scenarios(),      handover_scenarios(),        host_faults_scenarios(),
             paths_scenarios(),       rejoin_scenarios(),          runtime_scenarios(),
             saved_plans_scenarios(), scale_scenarios(),           sessions_scenarios(),
             stalls_scenarios(),      placement_scenarios(),       schedule_scenarios(),
             waits_scenarios(),       whole_life_scenarios(),      withdrawal_scenarios(),
             witness_scenarios(),     network_updates_scenarios(), moves_scenarios(),
             trial_scenarios(),
         }) {
      all.insert(all.end(), group.begin(), group.end());
    }
    return all;
  }();
  return kAll;
}

}  // namespace shoal::cluster_sim
