// Scenarios in which the operator encrypts or decrypts an overlay that is in use. The judge holds
// each of them to the command's promise.
#include <map>
#include <string>
#include <vector>

#include "tests/sim/cluster/network_workload.h"
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

// A cluster with a replica on each host, which the last host's port balances over.
class BusyOverlays {
 public:
  using Overlay = PlannedUpdate::Overlay;
  using Moment = PlannedUpdate::Moment;

  BusyOverlays(World& world, size_t hosts, size_t managers)
      : run(world, {.hosts = hosts, .managers = managers, .path_checks = true}),
        faults_(run.cluster),
        updates_(run, faults_) {
    deploy(run, run.user.web_service("web", kWebPort, static_cast<uint32_t>(hosts)));
    run.user.must(run.user.attach(1));
    // The judge excuses a host that has only just joined.
    world.run_for(world.between(25s, 30s));
  }

  // Returns when the command and its fault have ended.
  Status update(const Step& step, HostIndex faulty = 0) {
    const Operator::Outcome outcome = updates_.perform(step, faulty);
    updates_.wait();
    return **outcome;
  }
  void expect_update(const Step& step, HostIndex faulty = 0) {
    const Status status = update(step, faulty);
    if (!status) expect(run, false, "the update fails: " + status.error().message);
  }
  void expect_refusal(const Step& step, const std::string& cause) {
    const Status status = update(step);
    expect(run, !status.ok() && status.error().message.contains(cause),
           "the update is not refused because of " + cause);
    expect(run, !encrypts(0), "a refused update has encrypted the network");
  }
  bool encrypts(HostIndex host) {
    const KernelTables& kernel = run.cluster.machine(host).kernel;
    return kernel.is_encrypted(kernel.ingress_network);
  }
  std::map<EndpointId, std::vector<Prefix>> addresses() {
    std::map<EndpointId, std::vector<Prefix>> all;
    for (HostIndex host = 0; host < run.cluster.size(); ++host) {
      for (const auto& [id, each] : run.cluster.machine(host).kernel.local)
        all[id] = each.addresses;
    }
    return all;
  }
  Load load() { return {run.cluster, run.cluster.size() - 1, kWebPort}; }

  Run run;

 private:
  ActiveFaults faults_;
  NetworkWorkload updates_;
};

constexpr Step kEncryptIngress{.action = Action::kEncrypt,
                               .update = {.network = PlannedUpdate::Overlay::kIngress}};

Report network_update_loses_no_request(World& world) {
  BusyOverlays busy(world, 4, 1);
  const auto addresses = busy.addresses();
  const Load load = busy.load();
  for (const Action action : {Action::kEncrypt, Action::kEncrypt, Action::kDecrypt}) {
    for (const auto network : {BusyOverlays::Overlay::kMain, BusyOverlays::Overlay::kIngress}) {
      busy.expect_update({.action = action, .update = {.network = network, .adds_subnet = true}});
      world.run_for(world.between(0s, 3s));
    }
  }
  expect(busy.run, busy.addresses() == addresses, "an interface or its address has changed");
  expect(busy.run, load.failed_since({}) == 0, "requests failed");
  return report_of(busy.run);
}

Report network_update_survives_elections(World& world) {
  using Moment = BusyOverlays::Moment;
  BusyOverlays busy(world, 4, 3);
  const Load load = busy.load();
  Step step = kEncryptIngress;
  step.lasts = 2s;
  for (const Moment moment : {Moment::kCheck, Moment::kSwitch, Moment::kFinish}) {
    require(busy.run.cluster.leader() != nullptr, "there is no leader");
    const uint64_t term = busy.run.cluster.leader()->raft_status().term;
    step.update.fault_at = moment;
    busy.expect_update(step, busy.run.cluster.leader()->process().host());
    world.run_for(25s);
    const ManagerDaemon* const leader = busy.run.cluster.leader();
    require(leader != nullptr && leader->raft_status().term > term, "there was no election");
    step.action = step.action == Action::kEncrypt ? Action::kDecrypt : Action::kEncrypt;
  }
  expect(busy.run, load.failed_since({}) == 0, "requests failed");
  return report_of(busy.run);
}

// The host is either still taken for ready, or known to be down.
Report network_update_needs_force_without_a_node(World& world) {
  BusyOverlays busy(world, 4, 1);
  busy.run.cluster.power_off(2);
  if (world.rng().below(2) == 0) world.run_for(30s);
  busy.expect_refusal(kEncryptIngress, host_name(2));
  Step forced = kEncryptIngress;
  forced.update.force = true;
  busy.expect_update(forced);
  const std::set<NodeId> dead = {busy.run.cluster.machine(2).node.id};
  expect(busy.run, busy.run.ledger.network_requests.back().named == dead,
         "the command does not name exactly the dead node");
  busy.run.cluster.start_daemon(2);
  expect(busy.run, world.run_until(30s, [&] { return busy.encrypts(2); }),
         "the node does not catch up");
  world.run_for(10s);
  busy.expect_update(kEncryptIngress);
  return report_of(busy.run);
}

Report network_update_checks_the_new_path(World& world) {
  BusyOverlays busy(world, 4, 1);
  const Load load = busy.load();
  busy.run.cluster.network().block_port(2, kTunnelPort);
  Step step = kEncryptIngress;
  step.update.force = world.rng().below(2) == 0;
  busy.expect_refusal(step, "7947/udp");
  busy.run.cluster.network().heal();
  busy.expect_update(step);
  expect(busy.run, load.failed_since({}) == 0, "requests failed");
  return report_of(busy.run);
}

// A path in use breaks during a long check, and no other overlay sends by its transport.
Report network_update_watches_the_old_path(World& world) {
  BusyOverlays busy(world, 4, 1);
  busy.expect_update(
      {.action = Action::kEncrypt, .update = {.network = BusyOverlays::Overlay::kMain}});
  world.run_for(10s);
  const Load load = busy.load();
  busy.run.cluster.network().block_port(2, kTunnelPort);
  const Instant broken = world.now() + 8s;
  world.after(8s, [&busy] { busy.run.cluster.network().block_port(1, kDataPort); });
  busy.expect_refusal(kEncryptIngress, "7947/udp");
  require(world.now() > broken + 15s, "the check has ended early");
  expect(busy.run, load.failed_since(broken + 5s) == 0, "a broken path keeps its requests");
  busy.run.cluster.network().heal();
  return report_of(busy.run);
}

// All hosts lose power as the command returns, and a worker boots long before the manager.
Report network_update_outlasts_a_blackout(World& world) {
  BusyOverlays busy(world, 3, 1);
  Step step = kEncryptIngress;
  step.update.fault_at = BusyOverlays::Moment::kReturn;
  step.update.fault = Action::kBlackout;
  step.amount = 2;
  step.lasts = 30s;
  bool booted_alone = false;
  world.every(1s, [&] {
    if (!busy.run.cluster.network().host(0).powered && busy.encrypts(2)) booted_alone = true;
  });
  busy.expect_update(step, 2);
  expect(busy.run, booted_alone, "the worker has no encrypted ingress network without a manager");
  return report_of(busy.run);
}

}  // namespace

std::vector<Scenario> network_updates_scenarios() {
  return {
      {"network-update-loses-no-request", network_update_loses_no_request},
      {"network-update-survives-elections", network_update_survives_elections},
      {"network-update-needs-force-without-a-node", network_update_needs_force_without_a_node},
      {"network-update-checks-the-new-path", network_update_checks_the_new_path},
      {"network-update-watches-the-old-path", network_update_watches_the_old_path},
      {"network-update-outlasts-a-blackout", network_update_outlasts_a_blackout},
  };
}

}  // namespace shoal::cluster_sim
