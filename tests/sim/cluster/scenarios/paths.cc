// Scenarios in which the routing mesh must act on the path checks, or must not.
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

constexpr ClusterShape kCheckedCluster{.hosts = 4, .managers = 1, .path_checks = true};
constexpr HostIndex kFarHost = 2;

// Returns the number of backends to which the first host forwards the web port.
size_t backends_in_use(Run& run) { return run.cluster.machine(0).kernel.backends(kWebPort).size(); }

bool uses_within(Run& run, Duration timeout, size_t backends) {
  return run.world.run_until(timeout, [&] { return backends_in_use(run) == backends; });
}

void deploy_on_all_hosts(Run& run) {
  deploy(run, run.user.web_service("web", kWebPort, 4));
  require(uses_within(run, 3s, 4), "a backend on a sound path gets no requests");
  run.world.run_for(2s);
}

// VXLAN to one host is dropped, while gossip passes. The path then works only now and then.
Report broken_path_gets_no_requests(World& world) {
  Run run(world, kCheckedCluster);
  deploy_on_all_hosts(run);
  const Load load(run.cluster, 0, kWebPort);
  world.run_for(world.between(4s, 8s));
  require(load.failed_since({}) == 0, "requests fail on sound paths");

  const Instant broken = world.now();
  run.cluster.network().block_port(kFarHost, kDataPort);
  world.run_for(30s);
  for (int repairs = 0; repairs < 5; ++repairs) {
    run.cluster.network().heal();
    world.run_for(3s);
    run.cluster.network().block_port(kFarHost, kDataPort);
    world.run_for(8s);
  }
  const size_t failed = load.failed_since(broken + 3s);
  expect(run, failed == 0, std::to_string(failed) + " requests failed after the first 3 s");
  run.cluster.network().heal();
  expect(run, uses_within(run, 10s, 4), "the backend gets no requests after the repair");
  return report_of(run);
}

// A new service spreads from the first host to the others, one of which can never be reached.
Report never_reached_node_gets_no_requests(World& world) {
  Run run(world, kCheckedCluster);
  run.cluster.network().block_port(kFarHost, kDataPort);
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 1);
  web.task.placement.constraints = {"node.role==manager"};
  deploy(run, web);
  require(serves_within(run, 5s, 0, kWebPort), "the service does not answer");
  const Load load(run.cluster, 0, kWebPort);
  run.user.must(run.user.update("web", "spread", [](manager::ServiceSpec& spec) {
    spec.task.placement.constraints.clear();
    spec.replicas = 4;
  }));
  require(runs_within(run, 60s, "web", 4), "the service does not grow");
  world.run_for(20s);
  expect(run, backends_in_use(run) == 3, "the mesh does not use the three reachable backends");
  const size_t failed = load.failed_since({});
  expect(run, failed == 0, std::to_string(failed) + " requests failed");
  return report_of(run);
}

// Daemons pause and restart at either end of a busy path, while their kernels keep forwarding.
Report silent_daemon_is_no_broken_path(World& world) {
  Run run(world, kCheckedCluster);
  deploy_on_all_hosts(run);
  const Load load(run.cluster, 0, kWebPort);
  world.run_for(4s);
  // These pauses are too short for gossip to mark the node failed.
  for (const HostIndex host : {kFarHost, HostIndex{0}}) {
    for (int pauses = 0; pauses < 5; ++pauses) {
      run.cluster.machine(host).cpu.paused = true;
      expect(run, !uses_within(run, world.between(500ms, 2s), 3), "a pause ejects a backend");
      run.cluster.repair();
      expect(run, !uses_within(run, 5s, 3), "the end of a pause ejects a backend");
    }
    run.cluster.kill_daemon(host);
    run.cluster.start_daemon(host);
    const bool ejected = world.run_until(15s, [&] { return backends_in_use(run) < 4; });
    expect(run, !ejected, "a restart ejects a backend");
  }
  expect(run, load.failed_since({}) == 0, "requests failed");
  return report_of(run);
}

}  // namespace

std::vector<Scenario> paths_scenarios() {
  return {
      {"broken-path-gets-no-requests", broken_path_gets_no_requests},
      {"never-reached-node-gets-no-requests", never_reached_node_gets_no_requests},
      {"silent-daemon-is-no-broken-path", silent_daemon_is_no_broken_path},
  };
}

}  // namespace shoal::cluster_sim
