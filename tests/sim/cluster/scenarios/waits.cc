// Scenarios for the limits and waits that decide when a task is replaced.
#include <algorithm>

#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

using manager::Availability;

// Host 0 may take the tasks later.
Tasks deploy_off_first_host(Run& run, const manager::ServiceSpec& spec) {
  run.user.must(run.user.set_availability(0, Availability::kPause));
  Tasks tasks = deploy(run, spec);
  run.user.must(run.user.set_availability(0, Availability::kActive));
  run.world.run_for(5s);
  return tasks;
}

const manager::Store& store_of_first_host(Run& run) { return run.cluster.manager(0)->store(); }

manager::NodeState state_of(Run& run, HostIndex host) {
  return store_of_first_host(run).node(run.cluster.machine(host).node.id)->status.state;
}

size_t count_on_first_host(Run& run, const std::string& service) {
  const auto running = run.cluster.running(service);
  return static_cast<size_t>(
      std::ranges::count_if(running, [](const auto& item) { return item.first == 0; }));
}

// The manager loses ten workers with two tasks each, and finds them again.
Report extra_tasks_are_bounded(World& world) {
  Run run(world, {11, 1});
  deploy_off_first_host(run, run.user.web_service("web", kWebPort, 20));
  isolate(run, 0);
  world.run_for(60s);
  const size_t extras = count_on_first_host(run, "web");
  expect(run, extras == 16, "the manager runs " + std::to_string(extras) + " extra tasks");

  run.cluster.repair();
  const auto one_is_back = [&run] {
    for (HostIndex host = 1; host < run.cluster.size(); ++host) {
      if (state_of(run, host) == manager::NodeState::kReady) return true;
    }
    return false;
  };
  require(world.run_until(40s, one_is_back), "no node returns");
  world.run_for(4s);
  expect(run, count_on_first_host(run, "web") >= extras, "an extra task ends without an overlap");
  expect(run, runs_within(run, 45s, "web", 20), "the extra tasks stay");
  return report_of(run);
}

// The remaining node is slow, and must not get all replacements at once.
Report replacements_are_paced(World& world) {
  constexpr uint32_t kTasks = 80;
  Run run(world, {2, 1});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, kTasks);
  web.task.restart.delay = 0s;
  deploy_off_first_host(run, web);
  run.cluster.power_off(1);
  size_t most = 0;
  const auto all_run = [&] {
    const auto starts = [](const manager::Task* task) {
      return task->desired == manager::TaskState::kRunning &&
             task->status.state < manager::TaskState::kStarting;
    };
    const auto tasks = store_of_first_host(run).tasks_of_node(run.cluster.machine(0).node.id);
    most = std::max(most, static_cast<size_t>(std::ranges::count_if(tasks, starts)));
    return count_on_first_host(run, "web") == kTasks;
  };
  require(world.run_until(120s, all_run), "the tasks are not replaced");
  expect(run, most > 0 && most <= 64, "a node has too many tasks to start");
  return report_of(run);
}

// One replica waits for its restart, so the stand-in is the only one that serves.
Report only_serving_replica_stays(World& world) {
  Run run(world, {4, 1});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 2);
  web.task.restart.delay = 10min;
  deploy_off_first_host(run, web);
  for (HostIndex host = 1; host < 4; ++host) run.cluster.power_off(host);
  require(runs_within(run, 30s, "web", 2), "no extra tasks start");
  world.run_for(320s);
  run.cluster.machine(0).containerd.exit(*run.cluster.running("web").front().second, 1);
  world.run_for(5s);
  const Tasks serving = running_tasks(run, "web");
  require(serving.size() == 1, "the restart delay is not kept");
  run.cluster.repair();
  world.run_for(60s);
  expect(run, count_lost(run, "web", serving) == 0, "the only serving replica was stopped");
  return report_of(run);
}

// The task can run only on a node that reboots. If it were kept, its end would count as a crash.
Report rebooted_node_restarts_its_task(World& world) {
  Run run(world, {2, 1});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 1);
  web.task.placement.constraints = {kOnWorkers};
  web.task.restart.delay = 10min;
  deploy(run, web);
  run.cluster.power_off(1);
  world.run_for(40s);
  run.cluster.start_daemon(1);
  expect(run, runs_within(run, 30s, "web", 1), "the task waits for its restart delay");
  return report_of(run);
}

// Most nodes lack a session, so the fault is probably the manager's.
Report most_nodes_are_cut_off(World& world) {
  Run run(world, {5, 1});
  const Tasks tasks = deploy_off_first_host(run, run.user.web_service("web", kWebPort, 4));
  for (HostIndex host = 2; host < 5; ++host) run.cluster.network().block_port(host, kClusterPort);
  world.run_for(400s);
  expect(run, running_tasks(run, "web") == tasks, "a task is replaced");
  run.cluster.repair();
  require(world.run_until(40s, [&] { return run.cluster.all_ready(); }), "the nodes do not return");
  return report_of(run);
}

// The only manager does not run for longer than the nodes may be silent.
Report paused_leader_blames_no_node(World& world) {
  Run run(world, {4, 1});
  const Tasks tasks = deploy_off_first_host(run, run.user.web_service("web", kWebPort, 3));
  for (int round = 0; round < 6; ++round) {
    run.cluster.machine(0).cpu.paused = true;
    world.run_for(world.between(16s, 40s));
    run.cluster.repair();
    world.run_for(30s);
    expect(run, running_tasks(run, "web") == tasks, "a task is replaced after the leader's pause");
  }
  return report_of(run);
}

// The managers cannot reach each other for two minutes of a hold.
Report outage_prolongs_a_hold(World& world) {
  Run run(world, {7, 3});
  manager::ServiceSpec app = run.user.web_service("app", kAppPort, 7);
  add_mount(app, "bind", "/srv");
  deploy(run, app);
  world.run_for(5s);
  const Instant died = world.now();
  for (HostIndex host = 3; host < 7; ++host) run.cluster.power_off(host);
  world.run_for(60s);
  for (HostIndex host = 0; host < 3; ++host) run.cluster.network().block_port(host, kClusterPort);
  world.run_for(120s);
  run.cluster.network().heal();
  expect(run, !runs_within(run, died + 400s - world.now(), "app", 7), "the hold ends early");
  expect(run, runs_within(run, 75s, "app", 7), "the hold does not end");
  return report_of(run);
}

Report dead_nodes_task_is_orphaned(World& world) {
  Run run(world, {2, 1});
  const Tasks tasks = deploy_off_first_host(run, run.user.web_service("web", kWebPort, 1));
  const auto is_over = [&] {
    const manager::Task* const task = store_of_first_host(run).task(*tasks.begin());
    return task == nullptr || task->is_over();
  };
  run.cluster.power_off(1);
  world.run_for(24h);
  expect(run, !is_over(), "the task's addresses are released early");
  world.run_for(1min);
  expect(run, is_over(), "the task keeps its addresses after 24 hours");
  return report_of(run);
}

}  // namespace

std::vector<Scenario> waits_scenarios() {
  return {
      {"extra-tasks-are-bounded", extra_tasks_are_bounded},
      {"replacements-are-paced", replacements_are_paced},
      {"only-serving-replica-stays", only_serving_replica_stays},
      {"rebooted-node-restarts-its-task", rebooted_node_restarts_its_task},
      {"most-nodes-are-cut-off", most_nodes_are_cut_off},
      {"paused-leader-blames-no-node", paused_leader_blames_no_node},
      {"outage-prolongs-a-hold", outage_prolongs_a_hold},
      {"dead-nodes-task-is-orphaned", dead_nodes_task_is_orphaned},
  };
}

}  // namespace shoal::cluster_sim
