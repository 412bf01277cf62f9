// Scenarios in which users ask for far too much.
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

// Returns whether a task that dies is replaced after the service was scaled up and back.
bool survives_scale(Run& run, uint32_t replicas) {
  const auto rest = [&run](Duration timeout) {
    run.world.run_until(timeout, [&run] {
      const uint64_t before = run.cluster.manager(0)->store().applied_index();
      run.world.run_for(2s);
      return run.cluster.manager(0)->store().applied_index() == before;
    });
  };
  if (!run.user.wait(run.user.scale("web", replicas))) return true;  // A refusal is right too.
  rest(90s);
  run.user.must(run.user.scale("web", 1));
  rest(40s);
  kill_only_task(run, "web");
  return serves_within(run, 5s, 0, kWebPort);
}

// A service is scaled far beyond what fits, and back. It must then work as before, and the leader
// must be idle again. The control has 3,000 replicas. The waits are short, because a busy leader
// is as expensive to simulate as to run.
Report mistyped_scale_can_be_undone(World& world) {
  Run run(world, {1, 1});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 1);
  web.task.placement.most_per_node = 1;
  web.task.restart.delay = 1s;
  deploy(run, web);
  require(survives_scale(run, 3000), "3,000 replicas cannot be undone");
  expect(run, survives_scale(run, 62000), "after scaling back to 1, the dead task is not replaced");
  const Cpu& cpu = run.cluster.machine(0).cpu;
  const Duration before = cpu.used;
  world.run_for(2s);
  const Duration used = cpu.used - before;
  expect(run, used < 100ms,
         "the leader still uses " + std::to_string(used / 1ms) + " ms of CPU in 2 s");
  return report_of(run);
}

// 100,000 pending tasks come and go, and the leader stays the same.
Report pending_tasks_cause_no_election(World& world) {
  constexpr uint32_t kReplicas = 100'000;
  Run run(world, {3, 3});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 3);
  web.task.placement.most_per_node = 1;
  deploy(run, web);
  const ManagerDaemon& leader = *run.cluster.leader();
  const raft::Term term = leader.raft_status().term;
  const auto has_tasks = [&](size_t count) {
    return world.run_until(60s, [&] { return leader.store().task_count() == count; });
  };
  run.user.must(run.user.scale("web", kReplicas));
  expect(run, has_tasks(kReplicas), "the tasks are not created");
  world.run_for(10s);
  run.user.must(run.user.scale("web", 3));
  expect(run, has_tasks(3), "the tasks are not removed");
  expect(run, leader.raft_status().term == term, "the leader has changed");
  return report_of(run);
}

// Managers with a fifth of a core place 20,000 tasks, give each a successor, and lose their leader.
// The tasks' node has no daemon, so nothing starts. A long heartbeat period keeps the node ready.
Report placed_tasks_cause_no_election(World& world) {
  constexpr uint32_t kReplicas = 20'000;
  Run run(world, {4, 3});
  ManagerDaemon& first = *run.cluster.leader();
  first.process().post([&assembly = first.assembly()] {
    assembly.propose({assembly.wall(), assembly.rng().next(),
                      manager::SetClusterSettings{.heartbeat_period = 1min}},
                     [](const Result<manager::Answer>&) {});
  });
  world.run_for(10s);
  require(first.store().cluster()->heartbeat_period == 1min, "the heartbeat period is unchanged");
  run.cluster.kill_daemon(3);
  throttle_managers(run, kFifthOfACore);

  // A follower that stands for election forgets its leader, even if it cannot win.
  const auto all_follow = [&run] {
    for (HostIndex host = 0; host < run.cluster.shape().managers; ++host) {
      const ManagerDaemon* const each = run.cluster.manager(host);
      if (each != nullptr && each->raft_status().leader == 0) return false;
    }
    return run.cluster.leader() != nullptr;
  };
  // The last step may still depose the leader, so this waits for a few seconds more.
  const auto reaches = [&](size_t tasks, const std::string& step) {
    const ManagerDaemon& leader = *run.cluster.leader();
    const raft::Term term = leader.raft_status().term;
    const auto deposed = [&] { return !all_follow() || leader.raft_status().term != term; };
    const bool ends =
        world.run_until(40s, [&] { return deposed() || leader.store().task_count() == tasks; });
    require(!world.run_until(3s, deposed), step + " causes an election");
    require(ends, step + " does not end");
  };
  manager::ServiceSpec big{.name = "big", .replicas = kReplicas};
  big.task.image = "web:1";
  big.task.placement.constraints = {kOnWorkers};
  big.update.parallelism = 0;
  run.user.must(run.user.create(big));
  reaches(kReplicas, "creating the service");
  run.user.must(run.user.update("big", "update", [](auto& spec) { ++spec.task.force; }));
  reaches(size_t{2} * kReplicas, "the update");
  require(first.store().tasks_of_node(run.cluster.machine(3).node.id).size() ==
              first.store().task_count(),
          "some tasks were not placed");

  run.cluster.kill_daemon(first.process().host());
  require(world.run_until(10s, all_follow), "there is no new leader");
  const Operator::Outcome scaled = run.user.scale("big", kReplicas + 1);
  reaches(size_t{2} * kReplicas + 1, "taking office");
  run.user.must(scaled);
  return report_of(run);
}

}  // namespace

std::vector<Scenario> bounds_scenarios() {
  return {
      {"mistyped-scale-can-be-undone", mistyped_scale_can_be_undone},
      {"pending-tasks-cause-no-election", pending_tasks_cause_no_election},
      {"placed-tasks-cause-no-election", placed_tasks_cause_no_election},
  };
}

}  // namespace shoal::cluster_sim
