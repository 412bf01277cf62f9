// Scenarios in which a worker's disk or containerd hangs.
#include <algorithm>

#include "model/node_conditions.h"
#include "model/task_conditions.h"
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

constexpr HostIndex kHungHost = 2;

const manager::Store& store_of(Run& run) { return run.cluster.manager(0)->store(); }

bool is_impaired(Run& run, HostIndex host) {
  return manager::is_impaired(*store_of(run).node(run.cluster.machine(host).node.id));
}

size_t count_given_up(Run& run) {
  return static_cast<size_t>(std::ranges::count_if(
      store_of(run).tasks_of_node(run.cluster.machine(kHungHost).node.id),
      [](const manager::Task* task) { return manager::is_given_up(task->status); }));
}

void forbid_starts_of_ended_tasks(Run& run) {
  auto& starting = run.cluster.machine(kHungHost).containerd.observer.starting;
  starting = [&run, check = starting](const Container& container) {
    const manager::Task* const task = store_of(run).task(container.task);
    expect(run, task != nullptr && !task->is_over(), "a task starts after it was given up");
    check(container);
  };
}

// The node's new tasks must move, although they may not restart, and its running task must stay. A
// service that only this node can run must wait without churn, and start after the hang.
Report survives_hang(Run& run, Device& device) {
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 3);
  web.task.restart.condition = manager::RestartCondition::kNone;
  const Tasks before = deploy(run, web);
  run.world.run_for(2s);
  const Load load(run.cluster, 0, kWebPort);
  forbid_starts_of_ended_tasks(run);

  device.set_hung(true);
  run.user.must(run.user.scale("web", 6));
  expect(run, runs_within(run, 45s, "web", 6), "a new task stays on the hung node");
  expect(run, is_impaired(run, kHungHost), "the node's status does not name the hang");
  run.user.must(run.user.scale("web", 9));
  expect(run, runs_within(run, 4s, "web", 9), "the hung node gets new tasks");

  manager::ServiceSpec pinned = run.user.web_service("pinned", kAppPort, 1);
  pinned.task.placement.constraints = {"node.hostname==" + host_name(kHungHost)};
  pinned.task.restart.most_attempts = 1;
  run.user.must(run.user.create(pinned));
  run.world.run_for(300s);
  const uint64_t applied = store_of(run).applied_index();
  run.world.run_for(120s);
  expect(run, store_of(run).applied_index() - applied < 20, "the pinned service churns");

  device.set_hung(false);
  expect(run, runs_within(run, 40s, "pinned", 1), "the node takes no task after the hang");
  expect(run, !is_impaired(run, kHungHost), "the node's status still names the hang");
  expect(run, count_lost(run, "web", before) == 0, "a running task was replaced");
  expect(run, load.failed_since({}) == 0, "requests failed");
  run.checker.expect_rest(60s);
  return report_of(run);
}

Report hung_containerd_gets_no_tasks(World& world) {
  Run run(world, {3, 1});
  return survives_hang(run, run.cluster.machine(kHungHost).containerd.device);
}

Report stalled_disk_gets_no_tasks(World& world) {
  Run run(world, {3, 1});
  return survives_hang(run, run.cluster.machine(kHungHost).disk);
}

// containerd hangs at a random moment of an update, and the daemon may restart when the hang ends.
// The update must complete, and no task that was given up may start.
Report hang_during_a_start(World& world) {
  Run run(world, {3, 1});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 12);
  web.update.order = manager::UpdateOrder::kStartFirst;
  web.update.parallelism = 12;
  deploy(run, web);
  world.run_for(6s);
  forbid_starts_of_ended_tasks(run);
  Containerd& containerd = run.cluster.machine(kHungHost).containerd;
  const uint64_t changes = containerd.changes;
  run.user.update("web", "update", [](auto& spec) { ++spec.task.force; });
  require(world.run_until(10s, [&] { return containerd.changes > changes; }), "no task is created");
  world.run_for(world.between(1ms, 150ms));

  containerd.device.set_hung(true);
  world.run_for(40s);
  expect(run, is_impaired(run, kHungHost), "the node's status does not name the hang");
  world.trace("scenario", "tasks given up: " + std::to_string(count_given_up(run)));
  if (world.rng().below(2) == 0) run.cluster.kill_daemon(kHungHost);
  run.cluster.repair();
  run.checker.expect_rest(120s);
  expect(run, store_of(run).services().front()->update.state == manager::UpdateState::kCompleted,
         "the update has not completed");
  return report_of(run);
}

// A daemon that gets almost no CPU time, or none, must not blame containerd or the disk.
Report starved_daemon_reports_no_hang(World& world) {
  Run run(world, {3, 1});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 3);
  // The node may start a task after the managers have declared it down and moved that task.
  web.update.order = manager::UpdateOrder::kStartFirst;
  deploy(run, web);
  Cpu& cpu = run.cluster.machine(kHungHost).cpu;
  cpu.quota = std::make_shared<Quota>(3ms, 1s);
  run.user.must(run.user.scale("web", 30));
  const auto blames = [&run] { return is_impaired(run, kHungHost); };
  expect(run, !world.run_until(120s, blames), "a starved daemon reports a hang");
  cpu.paused = true;
  world.run_for(60s);
  run.cluster.repair();
  expect(run, !world.run_until(60s, blames), "a daemon reports a hang after a pause");
  return report_of(run);
}

}  // namespace

std::vector<Scenario> runtime_scenarios() {
  return {
      {"hung-containerd-gets-no-tasks", hung_containerd_gets_no_tasks},
      {"stalled-disk-gets-no-tasks", stalled_disk_gets_no_tasks},
      {"hang-during-a-start", hang_during_a_start},
      {"starved-daemon-reports-no-hang", starved_daemon_reports_no_hang},
  };
}

}  // namespace shoal::cluster_sim
