// Scenarios in which the disks of managers hang or are slow.
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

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
  run.cluster.machine(leader).disk.set_hung(true);
  kill_only_task(run, "web");
  expect(run, world.run_until(40s, accepted), "no change was accepted for 40 s");
  expect(run, serves_within(run, 10s, kWorker, kWebPort), "the dead task was not replaced");
  run.cluster.repair();
  require(world.run_until(30s, accepted) && serves_within(run, 20s, kWorker, kWebPort),
          "the cluster does not recover after the stall");
  return report_of(run);
}

}  // namespace

std::vector<Scenario> stalls_scenarios() {
  return {
      {"leader-disk-stalls", leader_disk_stalls},
  };
}

}  // namespace shoal::cluster_sim
