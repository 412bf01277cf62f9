// Shrunk plans in which nodes leave, move or lose their managers, and a cluster is recovered.
#include <string>
#include <vector>

#include "tests/sim/cluster/random_run.h"
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

constexpr PlannedService kEverywhere{.mode = PlannedService::Mode::kGlobal, .restart_delay = 1s};
constexpr PlannedService kDatabase{.storage = PlannedService::Storage::kStable,
                                   .nodes = PlannedService::Nodes::kWorkers,
                                   .restart_delay = 1s,
                                   .stops_slowly = true};
constexpr Step kDestroyManagers{.action = Action::kDestroyManagers, .at = 40s, .lasts = 2s};
constexpr Step kRestore{.action = Action::kRestore, .at = 50s, .host = {.host = 1}};

// The service is deployed and the cluster is backed up before the steps. They must all succeed, and
// no exception may excuse a member that stays away.
Report live(World& world, RunPlan plan, const PlannedService& service,
            const std::vector<Step>& steps) {
  plan.services = {service};
  plan.steps = {{.action = Action::kDeploy}, {.action = Action::kBackup, .at = 9s}};
  plan.steps.insert(plan.steps.end(), steps.begin(), steps.end());
  uint32_t number = 0;
  for (Step& step : plan.steps) step.number = ++number;
  Report report = run_plan(world, plan);
  for (const Step& step : plan.steps) {
    require(report.seen.contains(info_of(step.action).name), "a step fails: " + describe(step));
  }
  if (report.exceptions.contains("no-known-address")) {
    report.violations.push_back({"scenario/expectation", "a member needs the operator's help"});
  }
  return report;
}

// The slot has moved since the backup, and its new node reaches the restored manager late.
Report restore_starts_no_second_writer(World& world) {
  const Target first{Target::By::kTask, 0, 0, 1};
  const Target second{Target::By::kTask, 0, 0, 2};
  return live(world, {.hosts = 3}, kDatabase,
              {{.action = Action::kDrain, .at = 11s, .host = first},
               {.action = Action::kReleaseSlots, .at = 22s},
               {.action = Action::kActivate, .at = 30s, .host = first},
               {.action = Action::kBlockedClusterPort, .at = 40s, .lasts = 1min, .host = second},
               kDestroyManagers,
               kRestore});
}

Report restore_keeps_a_newer_container(World& world) {
  RunPlan plan{.hosts = 3, .other_ports = true, .containers = {{}, {}}};
  return live(world, plan, kEverywhere,
              {{.action = Action::kRunContainer, .at = 20s, .host = {.host = 1}},
               kDestroyManagers,
               kRestore,
               {.action = Action::kRunContainer, .at = 60s, .host = {.host = 2}, .container = 1}});
}

// Another container has the old name by then.
Report restore_keeps_a_newer_name(World& world) {
  const Target host{.host = 1};
  return live(world, {.hosts = 3, .containers = {{}, {}}}, kEverywhere,
              {{.action = Action::kRunContainer, .at = 6s, .host = host, .container = 1},
               {.action = Action::kRenameContainer, .at = 15s, .container = 1, .amount = 7},
               {.action = Action::kRunContainer, .at = 20s, .host = host},
               {.action = Action::kRenameContainer, .at = 25s, .amount = 1},
               kDestroyManagers,
               kRestore});
}

// The only manager returns after a restore on another host, which lacks a user's change.
Report former_manager_meets_a_restore(World& world) {
  return live(world, {.hosts = 4}, kEverywhere,
              {{.action = Action::kUpdate, .at = 15s},
               {.action = Action::kManagersAway, .at = 40s, .lasts = 40s, .variant = 1},
               kRestore,
               {.action = Action::kSettleSplit, .at = 130s}});
}

// The forced manager keeps its Raft ID, and answers the former one as a voter with a leader.
Report former_manager_is_promoted_while_away(World& world) {
  const Target away{.host = 1};
  return live(world, {.hosts = 3, .managers = 2}, kEverywhere,
              {{.action = Action::kPowerFailure, .at = 15s, .lasts = 1min, .host = away},
               {.action = Action::kForceNewCluster, .at = 25s},
               {.action = Action::kPromote, .at = 40s, .host = away}});
}

// The other nodes had banned the node from their gossip.
Report restore_undoes_a_removal(World& world) {
  return live(world, {.hosts = 4}, kEverywhere,
              {{.action = Action::kRemoveNode, .at = 15s, .host = {.host = 3}},
               kDestroyManagers,
               kRestore});
}

Report node_leaves_without_a_manager(World& world) {
  return live(world, {.hosts = 4}, kEverywhere,
              {{.action = Action::kPowerFailure, .at = 15s, .lasts = 1min},
               {.action = Action::kLeave, .at = 20s, .host = {.host = 2}}});
}

Report managers_are_replaced_while_a_node_is_off(World& world) {
  const Target away{.host = 3};
  return live(world, {.hosts = 4, .autolock = true}, kEverywhere,
              {{.action = Action::kPowerFailure, .at = 12s, .lasts = 1min, .host = away},
               {.action = Action::kReplaceManagers, .at = 15s, .host = away, .variant = 3}});
}

Report encrypted_node_moves_without_a_manager(World& world) {
  return live(world, {.hosts = 4, .encrypted = true}, kEverywhere,
              {{.action = Action::kPowerFailure, .at = 12s, .lasts = 90s},
               {.action = Action::kMove, .at = 20s, .host = {.host = 2}}});
}

}  // namespace

std::vector<Scenario> whole_life_scenarios() {
  return {
      {"restore-starts-no-second-writer", restore_starts_no_second_writer},
      {"restore-keeps-a-newer-container", restore_keeps_a_newer_container},
      {"restore-keeps-a-newer-name", restore_keeps_a_newer_name},
      {"former-manager-meets-a-restore", former_manager_meets_a_restore},
      {"former-manager-is-promoted-while-away", former_manager_is_promoted_while_away},
      {"restore-undoes-a-removal", restore_undoes_a_removal},
      {"node-leaves-without-a-manager", node_leaves_without_a_manager},
      {"managers-are-replaced-while-a-node-is-off", managers_are_replaced_while_a_node_is_off},
      {"encrypted-node-moves-without-a-manager", encrypted_node_moves_without_a_manager},
  };
}

}  // namespace shoal::cluster_sim
