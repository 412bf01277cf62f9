// Scenarios in which nodes fall silent, and return or stay away.
#include <map>

#include "model/node_conditions.h"
#include "proto/containers.pb.h"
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

bool is_held(Run& run, HostIndex host) {
  const ManagerDaemon* const leader = run.cluster.leader();
  return leader != nullptr &&
         manager::is_held(*leader->store().node(run.cluster.machine(host).node.id));
}

// Returns a service that gets no extra tasks, so that only an eviction moves its tasks.
manager::ServiceSpec stateful(Run& run, uint32_t replicas) {
  manager::ServiceSpec spec = run.user.web_service("app", kAppPort, replicas);
  containers::ContainerSpec container;
  containers::Mount& mount = *container.add_mounts();
  mount.set_type("bind");
  mount.set_source("/srv");
  mount.set_target("/srv");
  spec.task.container = container.SerializeAsString();
  return spec;
}

// Four of seven hosts really die. Extra tasks cover for them, a drain ends the hold for one, and
// the hold ends after five minutes although the leader changes.
Report most_workers_die(World& world) {
  Run run(world, {7, 3});
  deploy(run, run.user.web_service("web", kWebPort, 7));
  deploy(run, stateful(run, 7));
  world.run_for(5s);
  const Instant died = world.now();
  for (HostIndex host = 3; host < 7; ++host) run.cluster.power_off(host);
  expect(run, runs_within(run, 25s, "web", 7), "no extra tasks cover for the dead hosts");
  expect(run, !runs_within(run, 60s, "app", 4), "a task with a writable mount moves during a hold");
  run.user.must(run.user.set_availability(3, Availability::kDrain));
  expect(run, runs_within(run, 5s, "app", 4), "a drain does not end the hold for its node");
  const HostIndex leader = run.cluster.leader()->process().host();
  run.cluster.kill_daemon(leader);
  world.run_for(5s);
  run.cluster.start_daemon(leader);
  expect(run, !runs_within(run, died + 305s - world.now(), "app", 5), "the hold ends early");
  expect(run, runs_within(run, 20s, "app", 7), "the hold does not end after five minutes");
  expect(run, running_tasks(run, "web").size() == 7, "the extra tasks do not take over");
  return report_of(run);
}

// All hosts lose power, and the manager boots first. Three workers follow late, and one never does.
Report cold_start(World& world) {
  Run run(world, {5, 1});
  deploy(run, stateful(run, 5));
  world.run_for(5s);
  for (HostIndex host = 0; host < 5; ++host) run.cluster.power_off(host);
  run.cluster.start_daemon(0);
  world.run_for(120s);
  expect(run, running_tasks(run, "app").size() == 1, "the manager takes over the workers' tasks");
  for (HostIndex host = 1; host < 4; ++host) {
    run.cluster.start_daemon(host);
    world.run_for(20s);
  }
  expect(run, is_held(run, 4), "the hold ends less than 30 s after the latest return");
  world.run_for(15s);
  expect(run, !is_held(run, 4), "the hold goes on although most nodes are back");
  expect(run, runs_within(run, 10s, "app", 5), "the missing node's task is not replaced");
  return report_of(run);
}

// A node is away until it is down. It keeps the tasks that could not be replaced, and the control
// is a task that could.
Report returning_node_keeps_unreplaced_tasks(World& world) {
  constexpr HostIndex kAway = 2;
  Run run(world, {3, 1});
  for (HostIndex host = 0; host < kAway; ++host) {
    run.user.must(run.user.set_availability(host, Availability::kPause));
  }
  manager::ServiceSpec pinned = run.user.web_service("pinned", kWebPort, 1);
  pinned.task.placement.constraints = {"node.hostname==" + host_name(kAway)};
  manager::ServiceSpec agent = run.user.web_service("agent", kWebPort + 1, 1);
  agent.mode = manager::ServiceMode::kGlobal;
  agent.task.placement = pinned.task.placement;
  manager::ServiceSpec once = run.user.web_service("once", kWebPort + 2, 1);
  once.task.restart.condition = manager::RestartCondition::kNone;
  std::map<std::string, Tasks> before;
  for (const auto& spec : {pinned, agent, once}) before[spec.name] = deploy(run, spec);
  const Tasks free = deploy(run, run.user.web_service("free", kWebPort + 3, 1));
  run.user.must(run.user.set_availability(1, Availability::kActive));

  isolate(run, kAway);
  require(runs_within(run, 45s, "free", 2), "the task that can move is not replaced");
  world.run_for(5s);
  run.cluster.repair();
  require(world.run_until(40s, [&] { return run.cluster.all_ready(); }),
          "the node does not return");
  world.run_for(12s);
  for (const auto& [service, tasks] : before) {
    expect(run, running_tasks(run, service) == tasks, "the task of " + service + " was stopped");
  }
  expect(run, count_lost(run, "free", free) == 1, "the replaced task still runs");
  expect(run, serves_within(run, 5s, 0, kWebPort), "the kept task gets no requests");
  return report_of(run);
}

// An extra task replaces a service's only replica during a hold. The service then grows, before the
// original's node returns and learns of the decision.
Report only_replica_is_replaced_before_scaling(World& world) {
  Run run(world, {4, 1});
  run.user.must(run.user.set_availability(0, Availability::kPause));
  const Tasks original = deploy(run, run.user.web_service("web", kWebPort, 1));
  run.user.must(run.user.set_availability(0, Availability::kActive));
  world.run_for(5s);

  isolate(run, 0);
  require(runs_within(run, 30s, "web", 2), "no extra task starts");
  world.run_for(5s);
  run.user.must(run.user.scale("web", 3));
  world.run_for(5s);
  run.cluster.repair();
  require(world.run_until(40s, [&] { return run.cluster.all_ready(); }), "the nodes do not return");
  world.run_for(12s);
  expect(run, count_lost(run, "web", original) == 1, "the replaced task still runs");
  expect(run, running_tasks(run, "web").size() == 3, "the service does not have three tasks");
  return report_of(run);
}

}  // namespace

std::vector<Scenario> eviction_scenarios() {
  return {
      {"manager-loses-all-workers", manager_loses_all_workers},
      {"most-workers-die", most_workers_die},
      {"cold-start", cold_start},
      {"returning-node-keeps-unreplaced-tasks", returning_node_keeps_unreplaced_tasks},
      {"only-replica-is-replaced-before-scaling", only_replica_is_replaced_before_scaling},
  };
}

}  // namespace shoal::cluster_sim
