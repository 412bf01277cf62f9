// Scenarios in which nodes fall silent, and return or stay away.
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

using manager::Availability;

// The only manager is cut off from all workers, which go on serving. Afterwards the healthy tasks
// must still run. The control is one worker that really dies, whose tasks must move.
Report manager_loses_all_workers(World& world) {
  Run run(world, {4, 1, 3s});
  run.user.must(run.user.set_availability(0, Availability::kPause));
  manager::ServiceSpec app = run.user.web_service("app", kAppPort, 3);
  app.task.placement.constraints = {kOnWorkers};
  const Tasks web_tasks = deploy(run, run.user.web_service("web", kWebPort, 6));
  const Tasks app_tasks = deploy(run, app);
  run.user.must(run.user.set_availability(0, Availability::kActive));
  world.run_for(4s);
  const Load load(run.cluster, 1, kAppPort);

  excuse_all_hosts(run);
  const Instant cut = world.now();
  isolate(run, 0);
  world.run_for(30s);
  require(load.failed_since(cut) == 0, "requests fail while only the manager is cut off");
  run.cluster.repair();
  require(world.run_until(30s, [&] { return run.cluster.all_ready(); }), "the nodes do not return");
  world.run_for(15s);
  const size_t lost = count_lost(run, "web", web_tasks) + count_lost(run, "app", app_tasks);
  expect(run, lost == 0, std::to_string(lost) + " of 9 healthy tasks were replaced");
  const size_t failed = load.failed_since(cut);
  expect(run, failed <= 2, std::to_string(failed) + " requests failed after the repair");

  const HostIndex victim = run.cluster.running("app").at(0).first;
  run.cluster.power_off(victim);
  require(runs_within(run, 45s, "app", 3), "the tasks of one dead worker are not replaced");
  return report_of(run);
}

}  // namespace

std::vector<Scenario> eviction_scenarios() {
  return {
      {"manager-loses-all-workers", manager_loses_all_workers},
  };
}

}  // namespace shoal::cluster_sim
