#include "tests/sim/cluster/scenarios.h"

#include <algorithm>
#include <array>
#include <memory>
#include <set>
#include <string>

#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/run.h"

namespace shoal::cluster_sim {
namespace {

using manager::Availability;
using Tasks = std::set<manager::TaskId>;

constexpr uint16_t kWebPort = 8080;
constexpr uint16_t kAppPort = 8081;
constexpr char kOnWorkers[] = "node.role==worker";

Tasks running_tasks(Run& run, const std::string& service) {
  Tasks tasks;
  for (const auto& [host, container] : run.cluster.running(service)) tasks.insert(container->task);
  return tasks;
}

bool runs_within(Run& run, Duration timeout, const std::string& service, size_t tasks) {
  return run.world.run_until(timeout, [&] { return running_tasks(run, service).size() == tasks; });
}

// Returns the tasks once they all run.
Tasks deploy(Run& run, const manager::ServiceSpec& spec) {
  run.user.must(run.user.create(spec));
  require(runs_within(run, 60s, spec.name, spec.replicas), spec.name + " does not start");
  return running_tasks(run, spec.name);
}

size_t count_lost(Run& run, const std::string& service, const Tasks& before) {
  const Tasks now = running_tasks(run, service);
  return static_cast<size_t>(
      std::ranges::count_if(before, [&now](const auto& task) { return !now.contains(task); }));
}

bool serves_within(Run& run, Duration timeout, HostIndex host, uint16_t port) {
  return run.world.run_until(timeout,
                             [&] { return send_request(run.cluster, host, port).empty(); });
}

void kill_only_task(Run& run, const std::string& service) {
  const auto running = run.cluster.running(service);
  require(running.size() == 1, service + " does not run once");
  run.cluster.machine(running.front().first).containerd.exit(*running.front().second, 137);
}

void isolate(Run& run, HostIndex host) {
  for (HostIndex other = 0; other < run.cluster.size(); ++other) {
    run.cluster.network().block(host, other);
    run.cluster.network().block(other, host);
  }
}

// The scenario itself judges what happens to the tasks of these hosts.
void excuse_all_hosts(Run& run) {
  for (HostIndex host = 0; host < run.cluster.size(); ++host)
    run.checker.note_fault(host, Instant::max());
}

void expect(Run& run, bool holds, const std::string& otherwise) {
  if (!holds) run.checker.violation(otherwise);
}

Report report_of(const Run& run) { return {run.checker.violations(), run.checker.seen()}; }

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

  excuse_all_hosts(run);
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

// fsync hangs on the leader, and the two other managers are sound. They must take over. The control
// is a stall on a follower, which must disturb nothing.
Report leader_disk_stalls(World& world) {
  constexpr HostIndex kWorker = 3;
  Run run(world, {4, 3});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 1);
  web.task.placement.constraints = {kOnWorkers};
  web.task.restart.delay = 1s;
  deploy(run, web);
  require(serves_within(run, 20s, kWorker, kWebPort), "web does not serve");
  const HostIndex leader = run.cluster.leader()->process().host();
  Device& follower_disk = run.cluster.machine((leader + 1) % 3).disk;
  follower_disk.set_hung(true);
  run.user.must(run.user.create_network("control"));
  follower_disk.set_hung(false);
  world.run_for(2s);

  int networks = 0;
  const auto accepted = [&] {
    return run.user.wait(run.user.create_network("n" + std::to_string(++networks))).ok();
  };
  run.cluster.machine(leader).disk.set_hung(true);
  kill_only_task(run, "web");
  expect(run, world.run_until(40s, accepted), "no change was accepted for 40 s");
  expect(run, serves_within(run, 10s, kWorker, kWebPort), "the dead task was not replaced");
  run.cluster.repair();
  require(world.run_until(30s, accepted) && serves_within(run, 20s, kWorker, kWebPort),
          "the cluster does not recover after the stall");
  return report_of(run);
}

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

// Four workers share `budget` of CPU time each second while a global service starts. A service that
// was running must lose no task, and the new one must converge afterwards.
Report starve_workers(World& world, Duration budget) {
  Run run(world, {5, 1});
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 4);
  web.task.placement.constraints = {kOnWorkers};
  const Tasks before = deploy(run, web);
  world.run_for(2s);
  const Load load(run.cluster, 1, kWebPort);

  excuse_all_hosts(run);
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

constexpr std::array<Scenario, 5> kScenarios = {{
    {"manager-loses-all-workers", manager_loses_all_workers, "9 of 9 healthy tasks were replaced"},
    {"leader-disk-stalls", leader_disk_stalls, "no change was accepted"},
    {"mistyped-scale-can-be-undone", mistyped_scale_can_be_undone, "the dead task is not replaced"},
    {"starved-workers-converge", [](World& world) { return starve_workers(world, 5ms); },
     "of 4 healthy tasks were replaced"},
    // This is the control of the one before.
    {"slowed-workers-converge", [](World& world) { return starve_workers(world, 100ms); }, ""},
}};

}  // namespace

std::span<const Scenario> scenarios() { return kScenarios; }

}  // namespace shoal::cluster_sim
