// Scenarios in which a live node cannot reach the leader, or any manager, or gets a new leader.
#include <iostream>

#include "model/settings/service_labels.h"
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

// Only the link between the leader and the worker fails.
Report witnessed_node_stays_useful(World& world) {
  constexpr HostIndex kWorker = 3;
  Run run(world, {4, 3});
  manager::ServiceSpec one = run.user.web_service("one", kWebPort, 1);
  one.task.placement.constraints = {kOnWorkers};
  deploy(run, one);
  const HostIndex leader = run.cluster.leader()->process().host();
  const HostIndex follower = (leader + 1) % 3;
  world.run_for(world.between(10s, 15s));
  const uint64_t direction = world.rng().below(3);
  if (direction != 0) run.cluster.network().block(leader, kWorker);
  if (direction != 1) run.cluster.network().block(kWorker, leader);
  world.run_for(22s);

  kill_only_task(run, "one");
  manager::ServiceSpec api = run.user.web_service("api", kAppPort, 1);
  api.task.placement.constraints = {"node.id==" + run.cluster.machine(follower).node.id.str()};
  run.user.must(run.user.create(api));
  expect(run, serves_within(run, 20s, follower, kWebPort), "a task that exited is not replaced");
  expect(run, serves_within(run, 10s, kWorker, kAppPort), "the node misses a new service");
  expect(run, run.user.wait(run.user.attach(kWorker)).ok(), "the node cannot attach an endpoint");
  const Tasks before = running_tasks(run, "one");
  expect(run, !world.run_until(100s, [&] { return !run.cluster.all_ready(); }),
         "the node does not stay ready");

  // One of the two followers carries the session.
  for (const HostIndex each : {follower, static_cast<HostIndex>((leader + 2) % 3)}) {
    run.cluster.kill_daemon(each);
    world.run_for(15s);
    expect(run, run.user.wait(run.user.attach(kWorker)).ok(), "the other follower is not used");
    run.cluster.start_daemon(each);
    world.run_for(10s);
  }

  run.cluster.repair();
  world.run_for(30s);
  const worker::SessionClient& session = run.cluster.worker(kWorker)->assembly().session();
  expect(run, session.reachable() && !session.forwarded_to(), "the session stays forwarded");
  expect(run, count_lost(run, "one", before) == 0, "a healthy task was replaced");
  return report_of(run);
}

// The worker's cluster port is blocked for good. Of its three tasks, only one can and may move.
Report stranded_node(World& world) {
  constexpr HostIndex kWorker = 2;
  Run run(world, {3, 1});
  const auto set_others = [&run](manager::Availability availability) {
    for (HostIndex host = 0; host < kWorker; ++host)
      run.user.must(run.user.set_availability(host, availability));
  };
  set_others(manager::Availability::kPause);
  deploy(run, run.user.web_service("web", kWebPort, 1));
  manager::ServiceSpec pinned = run.user.web_service("pinned", kAppPort, 1);
  pinned.task.placement.constraints = {"node.id==" + run.cluster.machine(kWorker).node.id.str()};
  const Tasks pinned_tasks = deploy(run, pinned);
  manager::ServiceSpec db = run.user.web_service("db", kAppPort + 1, 1);
  add_mount(db, "volume", "data");
  db.labels[manager::kStableLabel] = "false";
  const Tasks db_tasks = deploy(run, db);
  set_others(manager::Availability::kActive);
  world.run_for(world.between(5s, 10s));

  const Load web_load(run.cluster, 1, kWebPort);
  const Load pinned_load(run.cluster, 1, kAppPort);
  run.cluster.network().block_port(kWorker, kClusterPort);
  expect(run, !runs_within(run, 300s, "web", 2), "a task is replaced within the hold");
  expect(run, runs_within(run, 75s, "web", 2), "a task is not replaced after the hold");
  world.run_for(90s);
  expect(run, running_tasks(run, "db") == db_tasks, "a task with lasting storage was replaced");
  run.cluster.repair();
  expect(run, runs_within(run, 40s, "web", 1), "the replaced task is not stopped");
  world.run_for(20s);
  expect(run, running_tasks(run, "pinned") == pinned_tasks,
         "a task without a successor was stopped");
  expect(run, running_tasks(run, "db") == db_tasks, "a task with lasting storage was stopped");
  expect(run, web_load.failed_since({}) + pinned_load.failed_since({}) == 0, "requests failed");
  return report_of(run);
}

// The leader's host still gossips, but the end of its sessions reaches no node.
Report deposed_leader_is_left(World& world) {
  Run run(world, {6, 3});
  world.run_for(world.between(10s, 40s));
  const HostIndex deposed = run.cluster.leader()->process().host();
  run.cluster.network().block_port(deposed, kClusterPort);
  const bool moved = world.run_until(10s, [&] {
    ManagerDaemon* const leader = run.cluster.leader();
    return leader != nullptr && leader->process().host() != deposed &&
           leader->assembly().dispatcher().core().session_count() == 5;
  });
  expect(run, moved, "nodes stay with the deposed leader");
  return report_of(run);
}

// Two managers are promoted while a worker cannot reach the only one that it knows.
Report later_manager_is_found(World& world) {
  constexpr HostIndex kWorker = 3;
  Run run(world, {4, 1});
  world.run_for(world.between(10s, 15s));
  run.cluster.network().block(0, kWorker);
  run.cluster.network().block(kWorker, 0);
  require(world.run_until(60s, [&] { return !run.cluster.all_ready(); }), "the cut has no effect");
  world.run_for(world.between(0s, 60s));
  run.user.must(run.user.set_role(1, manager::Role::kManager));
  run.user.must(run.user.set_role(2, manager::Role::kManager));
  expect(run, world.run_until(25s, [&] { return run.cluster.all_ready(); }),
         "the worker does not find the new managers");
  return report_of(run);
}

// Returns the bytes that the worker receives from the leader's crash until well after the election.
uint64_t bytes_after_election(Run& run, HostIndex host, bool forwarded) {
  World& world = run.cluster.world();
  Network& network = run.cluster.network();
  world.run_for(10s);
  const worker::Catalogue& catalogue = *run.cluster.catalogue(host);
  const size_t backends = catalogue.backend_count();
  uint64_t before = network.host(host).session_bytes;
  const HostIndex former = run.cluster.leader()->process().host();
  run.cluster.kill_daemon(former);
  run.cluster.start_daemon(former);
  require(world.run_until(20s, [&] { return run.cluster.leader() != nullptr; }), "no election");
  if (forwarded) {
    network.block(run.cluster.leader()->process().host(), host);
    before = network.host(host).session_bytes;  // The worker may have had a direct session already.
  }
  const worker::SessionClient& session = run.cluster.worker(host)->assembly().session();
  const auto resumed = [&] {
    return run.cluster.has_session(host) &&
           run.cluster.leader()->assembly().dispatcher().core().queued_sessions() == 0 &&
           session.forwarded_to().has_value() == forwarded;
  };
  require(world.run_until(30s, resumed), "the worker gets no assignments");
  world.run_for(5s);
  expect(run, catalogue.backend_count() == backends, "the election has changed the backends");
  network.heal();
  return network.host(host).session_bytes - before;
}

// The worker's own tasks and the identities for their policy grow with the backends.
Report new_leader_sends_little(World& world) {
  constexpr HostIndex kWorker = 3;
  Run run(world, {4, 3});
  manager::ServiceSpec spec = run.user.web_service("web", kWebPort, 16);
  spec.labels = {{"shoal.allow.in", "web"}, {"team", "shop"}, {"tier", "front"}};
  deploy(run, spec);
  const uint64_t few = bytes_after_election(run, kWorker, false);
  run.user.must(run.user.scale("web", 160));
  require(runs_within(run, 120s, "web", 160), "the service does not grow");
  const Tasks before = running_tasks(run, "web");
  const uint64_t many = bytes_after_election(run, kWorker, false);
  const uint64_t forwarded = bytes_after_election(run, kWorker, true);
  std::cout << "bytes after an election: " << few << " with 16 backends, " << many
            << " with 160, and " << forwarded << " through a follower\n";
  expect(run, std::max(many, forwarded) <= 2 * few, "the bytes grow with the backends");
  expect(run, count_lost(run, "web", before) == 0, "a healthy task was replaced");
  return report_of(run);
}

}  // namespace

std::vector<Scenario> sessions_scenarios() {
  return {
      {"witnessed-node-stays-useful", witnessed_node_stays_useful},
      {"stranded-node-gives-up-its-tasks", stranded_node},
      {"deposed-leader-is-left", deposed_leader_is_left},
      {"later-manager-is-found", later_manager_is_found},
      {"new-leader-sends-little", new_leader_sends_little},
  };
}

}  // namespace shoal::cluster_sim
