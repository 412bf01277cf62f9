// Plans that random seeds once yielded, shrunk and saved as data. A change of the generator leaves
// them as they are.
//
// In each of them, packets pass between one host and the others in only one direction, while a
// daemon pauses. The other hosts' tasks then stay in use for too long.
#include <utility>

#include "tests/sim/cluster/random_run.h"
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

constexpr char kBrokenPath[] = "traffic/broken-path";

RunPlan plan_with(uint32_t hosts, const PlannedService& service, uint32_t index) {
  RunPlan plan{.hosts = hosts, .managers = 3, .path_checks = true};
  plan.services.assign(index + 1, service);
  plan.steps.push_back({.number = 1, .action = Action::kDeploy, .service = index});
  return plan;
}

void add(RunPlan& plan, Step step) {
  step.number = plan.steps.back().number + 1;
  plan.steps.push_back(std::move(step));
}

Report mute_manager_while_leaders_pause(World& world) {
  RunPlan plan = plan_with(4, {.replicas = 4, .parallelism = 3, .restart_delay = 1s}, 1);
  plan.encrypted = true;
  add(plan, {.action = Action::kLeaderPauses, .at = 14900ms, .lasts = 178400ms, .amount = 13});
  add(plan, {.action = Action::kCutOutbound, .at = 32s, .lasts = 160600ms, .host = {.host = 2}});
  return run_plan(world, plan);
}

Report mute_worker_while_leaders_pause(World& world) {
  RunPlan plan =
      plan_with(8, {.replicas = 7, .parallelism = 2, .rolls_back = true, .restart_delay = 5s}, 0);
  plan.spare_hosts = 1;
  add(plan, {.action = Action::kLeaderPauses,
             .at = 17800ms,
             .lasts = 116300ms,
             .forever = true,
             .amount = 24});
  add(plan,
      {.action = Action::kCutOutbound, .at = 62800ms, .lasts = 130100ms, .host = {.host = 6}});
  return run_plan(world, plan);
}

Report deaf_worker_pauses(World& world) {
  const PlannedService global{.mode = PlannedService::Mode::kGlobal,
                              .parallelism = 2,
                              .start_first = true,
                              .rolls_back = true,
                              .restart_delay = 1s};
  RunPlan plan = plan_with(4, global, 1);
  add(plan, {.action = Action::kCutInbound, .at = 10800ms, .lasts = 5min, .host = {.host = 3}});
  add(plan, {.action = Action::kPause, .at = 25500ms, .lasts = 156200ms, .host = {.host = 3}});
  return run_plan(world, plan);
}

}  // namespace

std::vector<Scenario> saved_plans_scenarios() {
  return {
      {"mute-manager-while-leaders-pause", mute_manager_while_leaders_pause, nullptr, 101014,
       kBrokenPath},
      {"mute-worker-while-leaders-pause", mute_worker_while_leaders_pause, nullptr, 103243,
       kBrokenPath},
      {"deaf-worker-pauses", deaf_worker_pauses, nullptr, 770183, kBrokenPath},
  };
}

}  // namespace shoal::cluster_sim
