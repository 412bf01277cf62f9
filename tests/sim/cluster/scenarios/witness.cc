// Scenarios in which the leader does not hear a node whose host is alive.
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

// Four workers share `budget` of CPU time each second while a global service starts. A service that
// was running must lose no task, and the new one must converge afterwards.
Report starve_workers(World& world, Duration budget) {
  Run run(world, {5, 1});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 4);
  web.task.placement.constraints = {kOnWorkers};
  const Tasks before = deploy(run, web);
  world.run_for(2s);
  const Load load(run.cluster, 1, kWebPort);

  excuse_all_hosts(run);
  const auto quota = std::make_shared<Quota>(budget, 1s);
  for (HostIndex host = 1; host < run.cluster.size(); ++host)
    run.cluster.machine(host).cpu.quota = quota;
  manager::ServiceSpec agent = run.user.web_service("agent", kAppPort, 1);
  agent.mode = manager::ServiceMode::kGlobal;
  agent.task.placement.constraints = {kOnWorkers};
  run.user.must(run.user.create(agent));
  world.run_for(110s);
  run.cluster.repair();
  require(world.run_until(40s, [&] { return run.cluster.all_ready(); }), "the nodes do not return");
  expect(run, runs_within(run, 40s, "agent", 4), "the global service does not converge");
  world.run_for(5s);
  const size_t lost = count_lost(run, "web", before);
  expect(run, lost == 0, std::to_string(lost) + " of 4 healthy tasks were replaced");
  const size_t failed = load.failed_since({});
  expect(run, failed <= 5,
         std::to_string(failed) + " of " + std::to_string(load.sent()) + " requests failed");
  return report_of(run);
}

}  // namespace

std::vector<Scenario> witness_scenarios() {
  return {
      {"starved-workers-converge", [](World& world) { return starve_workers(world, 5ms); }},
      // This is the control of the one before.
      {"slowed-workers-converge", [](World& world) { return starve_workers(world, 100ms); }},
  };
}

}  // namespace shoal::cluster_sim
