// Scenarios in which the disks of managers hang or are slow.
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

// Returns 0 if no manager leads.
raft::Term leaders_term(Run& run) {
  const ManagerDaemon* const leader = run.cluster.leader();
  return leader == nullptr ? 0 : leader->raft_status().term;
}

// fsync hangs on the leader, and the two other managers are sound. They must take over. The control
// is a stall on a follower, which must disturb nothing.
Report leader_disk_stalls(World& world) {
  constexpr HostIndex kWorker = 3;
  Run run(world, {4, 3});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 1);
  web.task.placement.constraints = {kOnWorkers};
  web.task.restart.delay = 1s;
  deploy(run, web);
  require(serves_within(run, 20s, kWorker, kWebPort), "web does not serve");
  const HostIndex leader = run.cluster.leader()->process().host();
  Device& follower_disk = run.cluster.machine((leader + 1) % 3).disk;
  follower_disk.set_hung(true);
  run.user.must(run.user.create_network("control"));
  follower_disk.set_hung(false);
  world.run_for(2s);

  int networks = 0;
  const auto accepted = [&] {
    return run.user.wait(run.user.create_network("n" + std::to_string(++networks))).ok();
  };
  const raft::Term term = leaders_term(run);
  const Instant stalled = world.now();
  run.cluster.machine(leader).disk.set_hung(true);
  kill_only_task(run, "web");
  expect(run, accepted() && world.now() - stalled < 8s, "no change was accepted for 8 s");
  expect(run, serves_within(run, 10s, kWorker, kWebPort), "the dead task was not replaced");
  world.run_for(30s);
  expect(run, run.cluster.all_ready(), "a node has not found the new leader");
  expect(run, run.cluster.manager(leader)->raft_status().log_stalled, "the stall is not reported");
  run.cluster.repair();
  require(world.run_until(30s, accepted) && serves_within(run, 20s, kWorker, kWebPort),
          "the cluster does not recover after the stall");
  world.run_for(5s);
  expect(run, leaders_term(run) == term + 1, "the stall caused more than one election");
  return report_of(run);
}

// Each fsync takes 6 to 12 s on every manager, so no other manager would be a better leader. If the
// leader then dies, the others must still agree on a successor.
Report equally_slow_disks(World& world) {
  constexpr HostIndex kManagers = 3;
  Run run(world, {4, kManagers});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 1);
  web.task.placement.constraints = {kOnWorkers};
  const Tasks before = deploy(run, web);
  const raft::Term term = leaders_term(run);
  for (HostIndex host = 0; host < kManagers; ++host) {
    run.cluster.machine(host).disk.set_slowdown(6000);
  }
  for (int i = 0; i < 6; ++i) {
    run.user.create_network("n" + std::to_string(i));
    world.run_for(25s);
  }
  expect(run, leaders_term(run) == term, "slow disks caused an election");
  require(run.cluster.leader() != nullptr, "there is no leader");

  run.cluster.kill_daemon(run.cluster.leader()->process().host());
  expect(run, world.run_until(90s, [&] { return leaders_term(run) > term; }),
         "slow disks elect no leader");
  const raft::Term next_term = leaders_term(run);
  world.run_for(60s);
  expect(run, leaders_term(run) == next_term, "the elections do not end");
  expect(run, count_lost(run, "web", before) == 0, "a healthy task was replaced");
  return report_of(run);
}

}  // namespace

std::vector<Scenario> stalls_scenarios() {
  return {
      {"leader-disk-stalls", leader_disk_stalls},
      {"equally-slow-disks", equally_slow_disks},
  };
}

}  // namespace shoal::cluster_sim
