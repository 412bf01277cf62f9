// Plans that random seeds once yielded, shrunk and saved as data. A change of the generator leaves
// them as they are.
#include <utility>

#include "tests/sim/cluster/random_run.h"
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

constexpr PlannedService kGlobalService{.mode = PlannedService::Mode::kGlobal, .restart_delay = 1s};

RunPlan plan_with(uint32_t hosts, const PlannedService& service, uint32_t index) {
  RunPlan plan{.hosts = hosts, .managers = 3, .path_checks = true};
  plan.services.assign(index + 1, service);
  plan.steps.push_back({.number = 1, .action = Action::kDeploy, .service = index});
  return plan;
}

void add(RunPlan& plan, Step step) {
  step.number = plan.steps.back().number + 1;
  plan.steps.push_back(step);
}

// In the next three, packets pass between one host and the others in only one direction, while a
// daemon pauses. Its beacons still arrive, although its tasks cannot be reached.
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

// The daemon of h4 is down while box-0 stops, and returns while that of h5 is down.
RunPlan stop_during_two_daemon_crashes() {
  RunPlan plan = plan_with(6, kGlobalService, 0);
  plan.containers.assign(2, {.networks = PlannedContainer::Networks::kSmall});
  add(plan, {.action = Action::kRunContainer, .at = 6s, .host = {.host = 5}, .container = 0});
  add(plan, {.action = Action::kRunContainer, .at = 6s, .host = {.host = 3}, .container = 1});
  add(plan, {.action = Action::kDaemonCrash, .at = 25s, .lasts = 30s, .host = {.host = 3}});
  add(plan, {.action = Action::kDaemonCrash, .at = 30s, .lasts = 2min, .host = {.host = 4}});
  add(plan, {.action = Action::kStopContainer, .at = 35s, .container = 0});
  return plan;
}

Report restarted_daemon_drops_a_name(World& world) {
  return run_plan(world, stop_during_two_daemon_crashes());
}

Report kept_name_loses_its_address(World& world) {
  RunPlan plan = stop_during_two_daemon_crashes();
  plan.containers.push_back(
      {.networks = PlannedContainer::Networks::kSmall, .takes_address_of = 0});
  add(plan, {.action = Action::kRunContainer, .at = 40s, .host = {.host = 0}, .container = 2});
  return run_plan(world, plan);
}

// The daemon of h4 is down while h5 reboots twice without containerd, and returns without a
// manager.
Report miss_a_withdrawal(World& world, const PlannedService& service) {
  RunPlan plan = plan_with(6, service, 0);
  add(plan, {.action = Action::kBlockedClusterPort, .at = 20s, .lasts = 140s, .host = {.host = 3}});
  add(plan, {.action = Action::kDaemonCrash, .at = 24s, .lasts = 70s, .host = {.host = 3}});
  add(plan, {.action = Action::kRebootWithoutContainerd,
             .at = 29s,
             .lasts = 18s,
             .host = {.host = 4},
             .amount = 3});
  add(plan, {.action = Action::kRebootWithoutContainerd,
             .at = 50s,
             .lasts = 2min,
             .host = {.host = 4},
             .amount = 21});
  return run_plan(world, plan);
}

Report withdrawal_outlives_two_reboots(World& world) {
  return miss_a_withdrawal(world, {.replicas = 6, .restart_delay = 1s});
}

// The rejected successors of the task push it out of its slot's history.
Report deleted_task_stays_a_backend(World& world) {
  return miss_a_withdrawal(world, kGlobalService);
}

// A task ends without a quorum. Its host's daemon goes down, and then that of h4 restarts.
Report restart_keeps_a_withdrawal(World& world) {
  RunPlan plan = plan_with(5, kGlobalService, 0);
  plan.managers = 1;
  add(plan, {.action = Action::kDaemonCrash, .at = 15s, .lasts = 100s, .host = {.host = 0}});
  add(plan, {.action = Action::kTaskExit, .at = 20s, .host = {.host = 4}, .amount = 1});
  add(plan, {.action = Action::kDaemonCrash, .at = 35s, .lasts = 80s, .host = {.host = 4}});
  add(plan, {.action = Action::kDaemonCrash, .at = 45s, .lasts = 2s, .host = {.host = 3}});
  return run_plan(world, plan);
}

// A job that only one node can run completes while that node is cut off.
Report job_completes_on_a_cut_off_node(World& world) {
  RunPlan plan =
      plan_with(4, {.mode = PlannedService::Mode::kJob, .replicas = 1, .restart_delay = 1s}, 0);
  plan.services.front().nodes = PlannedService::Nodes::kLastHost;
  add(plan, {.action = Action::kCutOutbound, .at = 8s, .lasts = 50s, .host = {.host = 3}});
  add(plan, {.action = Action::kCutInbound, .at = 8s, .lasts = 50s, .host = {.host = 3}});
  return run_plan(world, plan);
}

// Gossip tells h5 of the successor while its own container is being attached.
Report loser_boots_without_a_manager(World& world) {
  RunPlan plan{.hosts = 8, .managers = 3, .encrypted = true, .loses_unsynced_files = true};
  constexpr auto kOnFailure = PlannedContainer::Policy::kOnFailure;
  plan.containers = {{.policy = kOnFailure}, {.policy = kOnFailure, .takes_address_of = 0}};
  plan.steps = {{.number = 1, .action = Action::kRunContainer, .at = 6s, .host = {.host = 4}}};
  add(plan, {.action = Action::kBlockedClusterPort,
             .at = 62600ms,
             .lasts = 158500ms,
             .host = {.host = 4}});
  add(plan,
      {.action = Action::kPowerFailure, .at = 67200ms, .lasts = 66800ms, .host = {.host = 4}});
  add(plan, {.action = Action::kForceDisconnect, .at = 119400ms});
  add(plan, {.action = Action::kRunContainer, .at = 123300ms, .host = {.host = 1}, .container = 1});
  return run_plan(world, plan);
}

// h2 and h3 are a majority of the former managers, but h2 can store no vote.
Report former_managers_cannot_elect(World& world) {
  RunPlan plan{.hosts = 4, .managers = 3};
  plan.steps = {{.number = 1, .action = Action::kBackup, .at = 9s}};
  add(plan, {.action = Action::kHungDisk, .at = 14s, .lasts = 240s, .host = {.host = 1}});
  add(plan, {.action = Action::kLeave, .at = 25400ms});
  add(plan, {.action = Action::kManagersAway, .at = 43s, .lasts = 50200ms});
  add(plan, {.action = Action::kRestore, .at = 60500ms, .host = {.host = 3}});
  return run_plan(world, plan);
}

}  // namespace

std::vector<Scenario> saved_plans_scenarios() {
  return {
      {"mute-manager-while-leaders-pause", mute_manager_while_leaders_pause, nullptr, 101014},
      {"mute-worker-while-leaders-pause", mute_worker_while_leaders_pause, nullptr, 103243},
      {"deaf-worker-pauses", deaf_worker_pauses, nullptr, 770183},
      {"restarted-daemon-drops-a-name", restarted_daemon_drops_a_name},
      {"kept-name-loses-its-address", kept_name_loses_its_address},
      {"withdrawal-outlives-two-reboots", withdrawal_outlives_two_reboots},
      {"deleted-task-stays-a-backend", deleted_task_stays_a_backend},
      {"restart-keeps-a-withdrawal", restart_keeps_a_withdrawal},
      {"job-completes-on-a-cut-off-node", job_completes_on_a_cut_off_node},
      {"loser-boots-without-a-manager", loser_boots_without_a_manager, nullptr, 1377},
      {"former-managers-cannot-elect", former_managers_cannot_elect},
  };
}

}  // namespace shoal::cluster_sim
