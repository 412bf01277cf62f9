// The steps that scenarios share.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/run.h"
#include "tests/sim/cluster/scenarios.h"

namespace shoal::cluster_sim {

using Tasks = std::set<manager::TaskId>;

inline constexpr uint16_t kWebPort = 8080;
inline constexpr uint16_t kAppPort = 8081;
inline constexpr Duration kFifthOfACore = 20ms;  // for throttle_managers()
inline constexpr char kOnWorkers[] = "node.role==worker";

Tasks running_tasks(Run& run, const std::string& service);
bool runs_within(Run& run, Duration timeout, const std::string& service, size_t tasks);
// Returns the tasks once they all run.
Tasks deploy(Run& run, const manager::ServiceSpec& spec);
// Returns how many of the tasks in `before` no longer run.
size_t count_lost(Run& run, const std::string& service, const Tasks& before);
bool serves_within(Run& run, Duration timeout, HostIndex host, uint16_t port);
void kill_only_task(Run& run, const std::string& service);
// Blocks all traffic to and from the host.
void isolate(Run& run, HostIndex host);
// Gives each manager this much CPU time in every 100 ms, as a cgroup would.
void throttle_managers(Run& run, Duration budget);
void expect(Run& run, bool holds, const std::string& otherwise);
Report report_of(const Run& run);

// Each file of this folder defines one of these. CMake finds the scenarios' names in those files.
std::vector<Scenario> bounds_scenarios();
std::vector<Scenario> elections_scenarios();
std::vector<Scenario> eviction_scenarios();
std::vector<Scenario> growth_scenarios();
std::vector<Scenario> handover_scenarios();
std::vector<Scenario> host_faults_scenarios();
std::vector<Scenario> moves_scenarios();
std::vector<Scenario> network_updates_scenarios();
std::vector<Scenario> paths_scenarios();
std::vector<Scenario> rejoin_scenarios();
std::vector<Scenario> runtime_scenarios();
std::vector<Scenario> saved_plans_scenarios();
std::vector<Scenario> scale_scenarios();
std::vector<Scenario> schedule_scenarios();
std::vector<Scenario> sessions_scenarios();
std::vector<Scenario> stalls_scenarios();
std::vector<Scenario> placement_scenarios();
std::vector<Scenario> trial_scenarios();
std::vector<Scenario> waits_scenarios();
std::vector<Scenario> whole_life_scenarios();
std::vector<Scenario> withdrawal_scenarios();
std::vector<Scenario> witness_scenarios();

}  // namespace shoal::cluster_sim
