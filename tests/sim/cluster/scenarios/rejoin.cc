// Scenarios in which a node is apart from the managers, or comes back to them.
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

// Two of ten hosts reach only each other.
Report small_side_serves_by_itself(World& world) {
  Run run(world, {.hosts = 10, .managers = 1});
  deploy(run, run.user.web_service("web", kWebPort, 10));
  world.run_for(5s);
  const Load load(run.cluster, 9, kWebPort);
  const Instant cut = world.now();
  for (HostIndex inside = 8; inside < 10; ++inside) {
    for (HostIndex outside = 0; outside < 8; ++outside) {
      run.cluster.network().block(inside, outside);
      run.cluster.network().block(outside, inside);
    }
  }
  world.run_for(30s);
  expect(run, load.failed_since(cut + 10s) == 0, "requests still go to the other side");
  return report_of(run);
}

// A host has a session but no gossip, and is sent the backend of a node that joins later.
Report unknown_node_gets_no_requests(World& world) {
  Run run(world, {.hosts = 3, .managers = 1, .spare_hosts = 1});
  deploy(run, run.user.web_service("web", kWebPort, 2));
  world.run_for(15s);
  run.cluster.network().block_port(1, kGossipPort);
  run.user.must(run.user.join(2));
  world.run_for(5s);
  run.user.must(run.user.scale("web", 3));
  require(runs_within(run, 60s, "web", 3), "the service does not grow");
  world.run_for(12s);
  const size_t backends = run.cluster.machine(1).kernel.backends(kWebPort).size();
  expect(run, backends == 1, "requests go to a node that gossip has never found");
  return report_of(run);
}

// The only manager loses power just after a port was published, and comes back locked.
Report mesh_opens_without_a_manager(World& world) {
  Run run(world, {.hosts = 3, .managers = 1});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 2);
  web.task.placement.constraints = {kOnWorkers};
  deploy(run, web);
  world.run_for(5s);
  Machine& machine = run.cluster.machine(0);
  machine.loses_unsynced_files = machine.autolock = true;
  run.cluster.power_off(0);
  world.run_for(10s);
  run.cluster.start_daemon(0);
  expect(run, serves_within(run, 10s, 0, kWebPort), "the published port stays closed");
  return report_of(run);
}

// A manager is demoted and promoted again while its host is off.
Report removed_manager_joins_again(World& world) {
  Run run(world, {.hosts = 3, .managers = 3});
  run.cluster.power_off(2);
  world.run_for(20s);
  run.user.must(run.user.set_role(2, manager::Role::kWorker));
  run.user.must(run.user.set_role(2, manager::Role::kManager));
  world.run_for(20s);
  run.cluster.start_daemon(2);
  world.run_for(30s);
  run.cluster.power_off(0);
  const Status created = run.user.wait(run.user.create_network("later"));
  expect(run, created.ok(), "the manager does not count toward the quorum");
  return report_of(run);
}

}  // namespace

std::vector<Scenario> rejoin_scenarios() {
  return {
      {"small-side-serves-by-itself", small_side_serves_by_itself},
      {"unknown-node-gets-no-requests", unknown_node_gets_no_requests},
      {"mesh-opens-without-a-manager", mesh_opens_without_a_manager},
      {"removed-manager-joins-again", removed_manager_joins_again},
  };
}

}  // namespace shoal::cluster_sim
