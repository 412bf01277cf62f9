// Scenarios in which a replica leaves a hung node, or moves back after a power failure.
#include <map>

#include "model/node_conditions.h"
#include "model/settings/service_labels.h"
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

std::map<HostIndex, size_t> spread_of(Run& run, const std::string& service) {
  std::map<HostIndex, size_t> counts;
  for (const auto& [host, container] : run.cluster.running(service)) ++counts[host];
  return counts;
}

// The drain must cost no request. Only the service with a bind mount waits for its old task, until
// the operator follows one of the warning's remedies.
Report drain_leaves_a_hung_node(World& world) {
  Run run(world, {2, 1});
  run.user.must(run.user.set_availability(0, manager::Availability::kPause));
  manager::ServiceSpec app = run.user.web_service("app", kAppPort, 1);
  add_mount(app, "bind", "/srv");
  app.labels[manager::kStableLabel] = "false";
  deploy(run, app);
  deploy(run, run.user.web_service("web", kWebPort, 1));
  run.user.must(run.user.set_availability(0, manager::Availability::kActive));
  world.run_for(2s);
  const Load web_load(run.cluster, 0, kWebPort);
  const Load app_load(run.cluster, 0, kAppPort);

  Machine& hung = run.cluster.machine(1);
  (world.rng().below(2) == 0 ? hung.disk : hung.containerd.device).set_hung(true);
  const auto warns = [&] {
    return manager::is_hung(*run.cluster.manager(0)->store().node(hung.node.id));
  };
  require(world.run_until(100s, warns), "the node reports no hang");
  run.user.must(run.user.set_availability(1, manager::Availability::kDrain));
  world.run_for(75s);
  expect(run, spread_of(run, "web").contains(0), "the task without storage does not move");
  world.run_for(200s);
  expect(run, !spread_of(run, "app").contains(0), "a bind mount has two writers");
  expect(run, web_load.failed_since({}) + app_load.failed_since({}) == 0, "requests failed");

  if (world.rng().below(2) == 0) {
    run.cluster.repair();
  } else {
    run.cluster.power_off(1);
  }
  world.run_for(30s);
  const std::map<HostIndex, size_t> moved{{0, 1}};
  expect(run, spread_of(run, "web") == moved && spread_of(run, "app") == moved,
         "the drain does not finish after the remedy");
  return report_of(run);
}

// The manager boots long before the workers, which may even miss the end of the hold.
Report cold_start_spreads_tasks(World& world) {
  Run run(world, {4, 1});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 8);
  add_mount(web, "volume", "");
  deploy(run, web);
  manager::ServiceSpec app = run.user.web_service("app", kAppPort, 6);
  app.task.placement.constraints = {kOnWorkers};
  deploy(run, app);
  world.run_for(5s);

  for (HostIndex host = 0; host < 4; ++host) run.cluster.power_off(host);
  run.cluster.start_daemon(0);
  const bool outlasts_hold = world.rng().below(4) == 0;
  world.run_for(outlasts_hold ? 400s : 40s);
  expect(run, running_tasks(run, "web").size() == 8, "no tasks stand in for the workers");
  const Load load(run.cluster, 0, kWebPort);
  const Duration gap = world.rng().below(2) == 0 ? 2s : 20s;
  for (HostIndex host = 1; host < 4; ++host) {
    world.run_for(gap);
    run.cluster.start_daemon(host);
  }
  world.run_for(30s);
  for (const std::string service : {"web", "app"}) {
    // No task of app can start during the hold, so its evicted replicas have no stand-ins.
    if (outlasts_hold && service == "app") continue;
    for (const auto& [host, count] : spread_of(run, service)) {
      expect(run, count <= 3, host_name(host) + " has " + std::to_string(count) + " of " + service);
    }
  }
  expect(run, load.failed_since(world.now() - 20s) == 0, "requests fail after the moves");
  run.checker.expect_rest(60s);
  return report_of(run);
}

}  // namespace

std::vector<Scenario> handover_scenarios() {
  return {
      {"drain-leaves-a-hung-node", drain_leaves_a_hung_node},
      {"cold-start-spreads-tasks", cold_start_spreads_tasks},
  };
}

}  // namespace shoal::cluster_sim
