// Scenarios in which the leader does not hear a node whose host is alive.
#include <algorithm>
#include <functional>

#include "model/node_conditions.h"
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

// Four workers share `budget` of CPU time each second while a global service starts. A service that
// was running must lose no task, and the new one must converge afterwards.
Report starve_workers(World& world, Duration budget) {
  Run run(world, {5, 1});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 4);
  web.task.placement.constraints = {kOnWorkers};
  const Tasks before = deploy(run, web);
  world.run_for(2s);
  const Load load(run.cluster, 1, kWebPort);

  const auto quota = std::make_shared<Quota>(budget, 1s);
  for (HostIndex host = 1; host < run.cluster.size(); ++host)
    run.cluster.machine(host).cpu.quota = quota;
  manager::ServiceSpec agent = run.user.web_service("agent", kAppPort, 1);
  agent.mode = manager::ServiceMode::kGlobal;
  agent.task.placement.constraints = {kOnWorkers};
  run.user.must(run.user.create(agent));
  world.run_for(110s);
  run.cluster.repair();
  require(world.run_until(40s, [&] { return run.cluster.all_ready(); }), "the nodes do not return");
  expect(run, runs_within(run, 40s, "agent", 4), "the global service does not converge");
  world.run_for(5s);
  const size_t lost = count_lost(run, "web", before);
  expect(run, lost == 0, std::to_string(lost) + " of 4 healthy tasks were replaced");
  const size_t failed = load.failed_since({});
  expect(run, failed <= 5,
         std::to_string(failed) + " of " + std::to_string(load.sent()) + " requests failed");
  return report_of(run);
}

// The only manager is h1, and the client is on h2. Each worker runs a task of two services.
class WitnessRun {
 public:
  WitnessRun(World& world, size_t hosts) : run_(world, {hosts, 1}) {
    const auto workers = static_cast<uint32_t>(hosts - 1);
    manager::ServiceSpec web = run_.user.web_service("web", kWebPort, workers);
    web.task.placement.constraints = {kOnWorkers};
    web_ = deploy(run_, web);
    manager::ServiceSpec agent = run_.user.web_service("agent", kAppPort, workers);
    agent.mode = manager::ServiceMode::kGlobal;
    agent.task.placement.constraints = {kOnWorkers};
    agent_ = deploy(run_, agent);
    // The faults begin at any point between two of the leader's rounds.
    world.run_for(world.between(10s, 15s));
  }

  Cluster& cluster() { return run_.cluster; }

  // Each seed cuts the path in one direction, in the other, or in both.
  void cut(HostIndex one, HostIndex other) {
    if (direction_ != 0) run_.cluster.network().block(one, other);
    if (direction_ != 1) run_.cluster.network().block(other, one);
  }

  // Runs for `time` with the fault, and then repairs it. Nothing may be lost in either phase.
  void survive(Duration time, const std::function<void()>& fault) {
    const Load load(run_.cluster, 1, kWebPort);
    fault();
    const bool given_up = run_.world.run_until(time, [this] {
      return std::ranges::any_of(store().nodes(), [](const auto* node) { return is_lost(*node); });
    });
    run_.cluster.repair();
    require(run_.world.run_until(60s, [this] { return run_.cluster.all_ready(); }),
            "the nodes do not return");
    run_.world.run_for(30s);
    const size_t lost = count_lost(run_, "web", web_) + count_lost(run_, "agent", agent_);
    expect(run_, lost == 0, std::to_string(lost) + " healthy tasks were replaced");
    expect(run_, !given_up, "the leader gave up a node whose host is alive");
    const size_t failed = load.failed_since({});
    expect(run_, failed == 0, std::to_string(failed) + " requests failed");
  }

  // The control: the leader must give up the host within three heartbeat periods of its death.
  void lose(HostIndex host) {
    run_.world.run_for(run_.world.between(0s, 5s));
    run_.cluster.power_off(host);
    const NodeId& id = run_.cluster.machine(host).node.id;
    expect(run_, run_.world.run_until(15s + 200ms, [&] { return is_lost(*store().node(id)); }),
           "a dead host is not given up after three heartbeat periods");
    expect(run_, runs_within(run_, 15s, "web", web_.size()), "a dead host's task is not replaced");
  }

  Report report() const { return report_of(run_); }

 private:
  static bool is_lost(const manager::Node& node) {
    return node.status.state == manager::NodeState::kDown && !manager::is_cut_off(node);
  }
  const manager::Store& store() { return run_.cluster.manager(0)->store(); }

  Run run_;
  const uint64_t direction_ = run_.world.rng().below(3);
  Tasks web_;
  Tasks agent_;
};

// A daemon stops for longer than gossip tolerates, and then runs in bursts. The cluster is so large
// that only some nodes get the first beacons.
Report paused_daemon(World& world) {
  constexpr HostIndex kVictim = 2;
  WitnessRun run(world, 14);
  Cpu& cpu = run.cluster().machine(kVictim).cpu;
  run.survive(120s, [&] { cpu.paused = true; });
  run.survive(120s, [&] {
    Duration at{};
    for (; at < 90s; at += world.between(50ms, 2s)) {
      world.after(at, [&cpu] { cpu.paused = true; });
      at += world.between(1s, 25s);
      world.after(at, [&cpu] { cpu.paused = false; });
    }
  });
  cpu.paused = true;
  world.run_for(30s);
  run.lose(kVictim);
  return run.report();
}

// The path between the leader and one node is broken. The second time, its daemon also crashes.
Report leader_cannot_hear_a_node(World& world) {
  constexpr HostIndex kVictim = 2;
  WitnessRun run(world, 4);
  run.survive(90s, [&] { run.cut(0, kVictim); });
  run.survive(90s, [&] {
    run.cut(0, kVictim);
    world.after(world.between(0s, 30s), [&] { run.cluster().kill_daemon(kVictim); });
  });
  run.cluster().network().block(0, kVictim);
  run.cluster().network().block(kVictim, 0);
  world.run_for(30s);
  run.lose(kVictim);
  return run.report();
}

// Four nodes are cut off from the leader and from all other nodes but the client's.
Report one_node_hears_a_group(World& world) {
  constexpr HostIndex kHosts = 14;
  constexpr HostIndex kFirstOfGroup = 10;
  WitnessRun run(world, kHosts);
  run.survive(90s, [&] {
    for (HostIndex inside = kFirstOfGroup; inside < kHosts; ++inside) {
      for (HostIndex outside = 0; outside < kFirstOfGroup; ++outside) {
        if (outside != 1) run.cut(inside, outside);
      }
    }
  });
  run.lose(kFirstOfGroup);
  return run.report();
}

}  // namespace

std::vector<Scenario> witness_scenarios() {
  return {
      {"starved-workers-converge", [](World& world) { return starve_workers(world, 5ms); }},
      // This is the control of the one before.
      {"slowed-workers-converge", [](World& world) { return starve_workers(world, 100ms); }},
      {"paused-daemon-keeps-its-tasks", paused_daemon},
      {"leader-cannot-hear-a-node", leader_cannot_hear_a_node},
      {"one-node-hears-a-group", one_node_hears_a_group},
  };
}

}  // namespace shoal::cluster_sim
