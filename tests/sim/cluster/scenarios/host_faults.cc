// Scenarios in which a host's fault must not harm its tasks: a full disk, a stopped containerd and
// a paused daemon.
#include "model/node_conditions.h"
#include "model/settings/service_labels.h"
#include "model/task_conditions.h"
#include "proto/containers.pb.h"
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

constexpr HostIndex kFaultyHost = 1;

bool reports_within(Run& run, Duration timeout, manager::NodeCondition condition) {
  return run.world.run_until(timeout, [&] {
    const NodeId& id = run.cluster.machine(kFaultyHost).node.id;
    return run.cluster.manager(0)->store().node(id)->status.conditions.contains(condition);
  });
}

Report full_disk_is_no_failed_check(World& world) {
  Run run(world, {2, 1});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 2);
  containers::ContainerSpec container;
  container.mutable_health()->add_test("check");
  container.mutable_health()->set_interval(Duration(2s).count());
  web.task.container = container.SerializeAsString();
  const Tasks before = deploy(run, web);
  world.run_for(10s);
  run.cluster.machine(kFaultyHost).disk.set_full(true);
  world.run_for(60s);
  expect(run, count_lost(run, "web", before) == 0, "a healthy task was stopped");
  run.user.must(run.user.scale("web", 6));
  expect(run, runs_within(run, 3s, "web", 6), "the node with the full disk gets new tasks");
  run.cluster.repair();
  run.checker.expect_rest(60s);
  return report_of(run);
}

Report stopped_containerd_is_a_warning(World& world) {
  Run run(world, {2, 1});
  const Tasks before = deploy(run, run.user.web_service("web", kWebPort, 2));
  world.run_for(world.between(5s, 60s));
  run.cluster.machine(kFaultyHost).containerd.absent = true;
  expect(run, reports_within(run, 35s, manager::NodeCondition::kNoRuntime), "no warning appears");
  run.cluster.repair();
  run.checker.expect_rest(60s);
  expect(run, count_lost(run, "web", before) == 0, "a running task was replaced");
  return report_of(run);
}

// The daemon is paused before it reads a stable slot's first task, and the order to start a ready
// task. The managers replace both, but the stable slot's new task waits for the node.
Report paused_node_starts_no_moved_task(World& world) {
  Run run(world, {2, 1});
  run.user.must(run.user.set_availability(0, manager::Availability::kPause));
  manager::ServiceSpec db = run.user.web_service("db", kWebPort, 0);
  db.labels[manager::kStableLabel] = "true";
  deploy(run, db);
  manager::ServiceSpec app = run.user.web_service("app", kAppPort, 1);
  app.task.restart.delay = 8s;
  deploy(run, app);
  world.run_for(10s);
  kill_only_task(run, "app");
  world.run_for(3s);

  Machine& machine = run.cluster.machine(kFaultyHost);
  machine.cpu.paused = true;
  run.user.must(run.user.scale("db", 1));
  world.run_for(1s);
  run.user.must(run.user.set_availability(0, manager::Availability::kActive));
  require(runs_within(run, 60s, "app", 1), "no task moves");
  auto& starting = machine.containerd.observer.starting;
  starting = [&run, check = starting](const Container& container) {
    const manager::Task* const task = run.cluster.manager(0)->store().task(container.task);
    expect(run, task != nullptr && manager::is_wanted(*task), "the node starts a replaced task");
    check(container);
  };
  // A late session leaves the stale assignments enough time to take effect.
  run.cluster.repair();
  run.cluster.network().block(kFaultyHost, 0);
  world.run_for(world.between(1ms, 5s));
  run.cluster.repair();
  expect(run, runs_within(run, 30s, "db", 1), "the stable slot does not start");
  run.checker.expect_rest(90s);
  return report_of(run);
}

// The pause is too short to end the session, and may interrupt a start at any step.
Report paused_node_starts_its_own_task(World& world) {
  Run run(world, {2, 1});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 1);
  web.task.placement.constraints = {kOnWorkers};
  web.task.restart.condition = manager::RestartCondition::kNone;
  run.user.must(run.user.create(web));
  world.run_for(world.between(1ms, 200ms));
  run.cluster.machine(kFaultyHost).cpu.paused = true;
  world.run_for(8s);
  run.cluster.repair();
  expect(run, runs_within(run, 5s, "web", 1), "the task does not start after the pause");
  run.checker.expect_rest(60s);
  return report_of(run);
}

}  // namespace

std::vector<Scenario> host_faults_scenarios() {
  return {
      {"full-disk-is-no-failed-check", full_disk_is_no_failed_check},
      {"stopped-containerd-is-a-warning", stopped_containerd_is_a_warning},
      {"paused-node-starts-no-moved-task", paused_node_starts_no_moved_task},
      {"paused-node-starts-its-own-task", paused_node_starts_its_own_task},
  };
}

}  // namespace shoal::cluster_sim
