#include "tests/sim/cluster/scenarios/support.h"

#include <algorithm>

namespace shoal::cluster_sim {

Tasks running_tasks(Run& run, const std::string& service) {
  Tasks tasks;
  for (const auto& [host, container] : run.cluster.running(service)) tasks.insert(container->task);
  return tasks;
}

bool runs_within(Run& run, Duration timeout, const std::string& service, size_t tasks) {
  return run.world.run_until(timeout, [&] { return running_tasks(run, service).size() == tasks; });
}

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

void throttle_managers(Run& run, Duration budget) {
  for (HostIndex host = 0; host < run.cluster.shape().managers; ++host) {
    run.cluster.machine(host).cpu.quota = std::make_shared<Quota>(budget, 100ms);
  }
}

void expect(Run& run, bool holds, const std::string& otherwise) {
  if (!holds) run.checker.violation("scenario/expectation", otherwise);
}

Report report_of(const Run& run) { return run.checker.report(); }

}  // namespace shoal::cluster_sim
