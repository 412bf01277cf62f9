#include "tests/sim/cluster/calibration.h"

#include <iostream>
#include <vector>

#include "tests/sim/cluster/run.h"

namespace shoal::cluster_sim {
namespace {

void run_phase(Run& run, const char* name, Duration length, const Job& begin) {
  for (HostIndex host = 0; host < run.cluster.size(); ++host)
    run.cluster.machine(host).cpu.work = {};
  begin();
  run.world.run_for(length);
  for (HostIndex host = 0; host < run.cluster.size(); ++host) {
    const ManagerDaemon* const manager = run.cluster.manager(host);
    const bool leads = manager != nullptr && manager->is_leader();
    std::cout << name << '\t' << (leads ? "leader" : manager != nullptr ? "follower" : "worker");
    for (const uint64_t count : run.cluster.machine(host).cpu.work) std::cout << '\t' << count;
    std::cout << '\n';
  }
}

}  // namespace

void print_calibration(World& world, size_t hosts) {
  Run run(world, {hosts, 3});
  std::cout << "phase\trole";
  for (const Price& price : kPrices) std::cout << '\t' << price.name;
  std::cout << "\nprice\tnanoseconds";
  for (const Price& price : kPrices) std::cout << '\t' << price.time.count();
  std::cout << '\n';

  const auto replicas = static_cast<uint32_t>(hosts);
  world.run_for(15s);
  run_phase(run, "empty", 15s, [] {});
  run_phase(run, "create", 25s,
            [&] { run.user.create(run.user.web_service("web", 8080, replicas)); });
  run_phase(run, "idle", 15s, [] {});
  run_phase(run, "update", 30s, [&] {
    run.user.update("web", "update", [](manager::ServiceSpec& spec) {
      ++spec.task.force;
      spec.update.parallelism = 4;
    });
  });
  run_phase(run, "pending", 15s, [&] {
    manager::ServiceSpec spec = run.user.web_service("many", 0, 20000);
    spec.ports.clear();
    spec.task.placement.constraints = {"node.labels.missing==true"};
    run.user.create(spec);
  });
  run_phase(run, "waiting", 15s, [] {});
}

}  // namespace shoal::cluster_sim
