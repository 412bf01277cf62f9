#include "tests/sim/cluster/random_run.h"

#include <deque>
#include <string>
#include <vector>

#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/faults.h"

namespace shoal::cluster_sim {
namespace {

using manager::Availability;

constexpr int kRounds = 3;
constexpr uint16_t kFirstPort = 8080;
constexpr uint64_t kServices = 3;
constexpr uint64_t kMaxReplicas = 8;
// TCP's backoff, an update and the restarts after it all fit into this time.
constexpr Duration kRestTimeout = 180s;

std::string service_name(uint64_t number) { return "s" + std::to_string(number); }

Operator::Outcome deploy(Run& run, uint64_t number) {
  Rng& rng = run.world.rng();
  manager::ServiceSpec spec =
      run.user.web_service(service_name(number), static_cast<uint16_t>(kFirstPort + number),
                           static_cast<uint32_t>(1 + rng.below(kMaxReplicas)));
  if (rng.below(4) == 0) {
    spec.mode = manager::ServiceMode::kGlobal;
    spec.replicas = 1;
  }
  if (rng.below(3) == 0) spec.update.order = manager::UpdateOrder::kStartFirst;
  // A large global service must still be updated within kRestTimeout.
  spec.update.parallelism = static_cast<uint32_t>(1 + rng.below(3) + run.cluster.size() / 8);
  spec.task.restart.delay = 1s * (1 + rng.below(5));
  return run.user.create(spec);
}

// A request may be refused, or time out, as an operator's would.
void change_something(Run& run) {
  Rng& rng = run.world.rng();
  const uint64_t number = rng.below(kServices);
  const auto host = static_cast<HostIndex>(rng.below(run.cluster.size()));
  const uint64_t choice = rng.below(12);
  if (choice < 3) {
    run.user.scale(service_name(number), static_cast<uint32_t>(rng.below(kMaxReplicas + 1)));
  } else if (choice < 6) {
    run.user.update(
        service_name(number), "update",
        [force = rng.next() >> 1](manager::ServiceSpec& spec) { spec.task.force = force; });
  } else if (choice < 8) {
    deploy(run, number);
  } else if (choice < 9) {
    run.user.remove(service_name(number));
  } else {
    run.user.set_availability(host, choice < 11 ? Availability::kDrain : Availability::kActive);
  }
}

void activate_all(Run& run) {
  for (HostIndex host = 0; host < run.cluster.size(); ++host) {
    const auto activated = [&] {
      return run.user.wait(run.user.set_availability(host, Availability::kActive)).ok();
    };
    if (!run.world.run_until(60s, activated)) run.checker.violation("no change is accepted");
  }
}

}  // namespace

Report run_random(World& world, size_t max_hosts) {
  Rng& rng = world.rng();
  const size_t hosts = 3 + rng.below(max_hosts - 2);
  const size_t managers = rng.below(3) == 0 ? 1 : 3;
  world.trace("run", std::to_string(hosts) + " hosts, " + std::to_string(managers) + " managers");
  // Path checks are expensive to simulate.
  Run run(world, {.hosts = hosts, .managers = managers, .path_checks = rng.below(4) == 0});
  std::deque<Load> loads;
  for (uint64_t number = 0; number < kServices - 1; ++number) run.user.must(deploy(run, number));
  world.run_for(5s);
  for (uint64_t number = 0; number < kServices - 1; ++number) {
    loads.emplace_back(run.cluster, static_cast<HostIndex>(rng.below(hosts)), kFirstPort + number);
  }
  const Instant calm_from = world.now();
  world.run_for(2s);
  for (const Load& load : loads) {
    if (load.failed_since(calm_from) > 0) run.checker.violation("a request fails without a fault");
  }

  Report report;
  std::vector<InjectedFault> injected;
  for (int round = 0; round < kRounds; ++round) {
    const Duration length = world.between(2s, 40s);
    const Instant until = world.now() + length;
    for (uint64_t faults = 1 + rng.below(2); faults > 0; --faults) {
      world.after(world.between(0s, length / 2),
                  [&, until] { ++report.seen[inject_fault(run, until, injected)]; });
    }
    const Duration calm = world.between(0s, 15s);
    for (uint64_t changes = rng.below(4); changes > 0; --changes) {
      world.after(world.between(0s, length + calm), [&run] { change_something(run); });
    }
    world.run_for(length);
    world.trace("fault", "all faults end");
    run.cluster.repair();
    world.run_for(calm);
  }
  world.run_for(Operator::kDeadline);  // The operator's last requests end.
  activate_all(run);
  run.checker.expect_rest(kRestTimeout);

  report.violations = run.checker.violations();
  report.seen.insert(run.checker.seen().begin(), run.checker.seen().end());
  for (const Load& load : loads) report.seen["a client sends a request"] += load.sent();
  return report;
}

}  // namespace shoal::cluster_sim
