// Scenarios in which the leader changes while a node is missing.
#include "model/node_conditions.h"
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

constexpr HostIndex kOnlyWorker = 3;

// The service's only task starts on `home`, and may then move anywhere.
Tasks deploy_on_host(Run& run, HostIndex home) {
  const auto set_others = [&](manager::Availability availability) {
    for (HostIndex host = 0; host < run.cluster.size(); ++host) {
      if (host != home) run.user.must(run.user.set_availability(host, availability));
    }
  };
  set_others(manager::Availability::kPause);
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 1);
  web.task.restart.delay = 0s;
  Tasks tasks = deploy(run, web);
  set_others(manager::Availability::kActive);
  run.world.run_for(run.world.between(10s, 15s));
  return tasks;
}

// Unlike a pause, a transfer does not lengthen the election timeout, so the terms stay short.
void pass_leadership_on(Run& run) {
  ManagerDaemon* const leader = run.cluster.leader();
  require(leader != nullptr, "there is no leader");
  ManagerDaemon* const next = run.cluster.manager((leader->process().host() + 1) % 3);
  leader->process().post([leader, to = next->assembly().raft_id()] {
    (void)leader->assembly().driver()->transfer(to);
  });
  require(run.world.run_until(2s, [&] { return run.cluster.leader() == next; }),
          "the leader stays");
}

Report dead_leaders_tasks_move(World& world) {
  Run run(world, {3 + world.rng().below(4), 3});
  const HostIndex leader = run.cluster.leader()->process().host();
  deploy_on_host(run, leader);
  run.cluster.power_off(leader);
  expect(run, !runs_within(run, 10s, "web", 1), "the task moves sooner than a dead worker's");
  expect(run, runs_within(run, 6s, "web", 1), "the task moves later than a dead worker's");
  return report_of(run);
}

// The worker may have been down without its daemon before its host dies.
Report dead_host_is_replaced_despite_elections(World& world) {
  Run run(world, {4, 3});
  deploy_on_host(run, kOnlyWorker);
  if (world.rng().below(2) == 0) {
    run.cluster.kill_daemon(kOnlyWorker);
    world.run_for(60s);
  }
  run.cluster.power_off(kOnlyWorker);
  for (int term = 0; term < 4; ++term) {
    pass_leadership_on(run);
    world.run_for(7s);
  }
  expect(run, running_tasks(run, "web").size() == 1, "the dead host's task is not replaced");
  return report_of(run);
}

// The worker has no daemon, no session or no gossip. Only the first two make it down.
Report live_node_outlasts_elections(World& world) {
  Run run(world, {4, 3});
  const Tasks tasks = deploy_on_host(run, kOnlyWorker);
  const uint64_t fault = world.rng().below(3);
  if (fault == 0) {
    run.cluster.kill_daemon(kOnlyWorker);
  } else {
    run.cluster.network().block_port(kOnlyWorker, fault == 1 ? kClusterPort : kGossipPort);
  }
  for (int term = 0; term < 5; ++term) {
    pass_leadership_on(run);
    world.run_for(17s);
  }
  const NodeId& worker = run.cluster.machine(kOnlyWorker).node.id;
  expect(run, manager::is_cut_off(*run.cluster.leader()->store().node(worker)) == (fault != 2),
         "the node's status is wrong");
  expect(run, running_tasks(run, "web") == tasks, "the live node's task is replaced");
  return report_of(run);
}

}  // namespace

std::vector<Scenario> elections_scenarios() {
  return {
      {"dead-leaders-tasks-move", dead_leaders_tasks_move},
      {"dead-host-is-replaced-despite-elections", dead_host_is_replaced_despite_elections},
      {"live-node-outlasts-elections", live_node_outlasts_elections},
  };
}

}  // namespace shoal::cluster_sim
