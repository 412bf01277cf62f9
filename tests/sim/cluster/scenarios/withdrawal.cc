// Scenarios in which a task ends while its node lacks a manager or containerd.
#include <algorithm>

#include "model/settings/service_labels.h"
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

constexpr HostIndex kOwner = 1;
constexpr Duration kWithdrawalTarget = 2s;

manager::Service stored_service(Run& run, const std::string& name) {
  return **run.cluster.leader()->store().find_service(name);
}

Container& owners_task(Run& run, const std::string& service) {
  for (const auto& [host, container] : run.cluster.running(service)) {
    if (host == kOwner) return *container;
  }
  throw SetUpFailed(service + " does not run on " + host_name(kOwner));
}

// Returns whether the mesh, the VIP and DNS lead to just this many tasks, and all of them answer.
bool leads_to_live(Run& run, HostIndex host, const manager::Service& service, size_t tasks) {
  std::vector<Client> clients = clients_inside(run.cluster, host);
  clients.push_back(client_outside(run.cluster, host));
  for (const Client& client : clients) {
    const auto answers = [&](const Ip& ip) {
      return deliver(run.cluster, client, ip) == Delivery::kAnswered;
    };
    for (const Way way : ways_to(service, client)) {
      const std::vector<Ip> all = destinations(run.cluster, client, service, way);
      if (std::set(all.begin(), all.end()).size() != tasks) return false;
      if (!std::ranges::all_of(all, answers)) return false;
    }
  }
  return true;
}

void restart_daemon_of(Run& run, HostIndex host) {
  run.cluster.kill_daemon(host);
  run.cluster.start_daemon(host);
}

void reboot_owner_without_containerd(Run& run, Duration off) {
  run.cluster.power_off(kOwner);
  run.world.run_for(off);
  run.cluster.machine(kOwner).containerd.absent = true;
  run.cluster.start_daemon(kOwner);
}

// The service has one task, on kOwner, and may move.
void deploy_on_owner(Run& run, const manager::ServiceSpec& spec) {
  const auto mark_others = [&run](manager::Availability availability) {
    for (HostIndex host = 0; host < run.cluster.size(); ++host) {
      if (host != kOwner) run.user.must(run.user.set_availability(host, availability));
    }
  };
  mark_others(manager::Availability::kPause);
  deploy(run, spec);
  mark_others(manager::Availability::kActive);
  run.world.run_for(3s);
}

Report ended_task_without_a_manager(World& world) {
  Run run(world, {.hosts = 3});
  manager::ServiceSpec spec = run.user.web_service("web", kWebPort, 8);
  spec.task.placement.constraints = {kOnWorkers};
  containers::ContainerSpec container;
  container.mutable_health()->add_test("check");
  container.mutable_health()->set_interval(Duration(1s).count());
  container.mutable_health()->set_retries(1);
  spec.task.container = container.SerializeAsString();
  deploy(run, spec);
  world.run_for(10s);
  const manager::Service web = stored_service(run, "web");
  const auto expect_after = [&](Duration time, size_t tasks, const std::string& event) {
    world.run_for(time);
    expect(run, leads_to_live(run, kOwner, web, tasks) && leads_to_live(run, 2, web, tasks),
           "the backends are wrong after " + event);
  };
  Containerd& containerd = run.cluster.machine(kOwner).containerd;

  run.cluster.power_off(0);
  expect_after(10s, 8, "the loss of the manager");
  containerd.exit(owners_task(run, "web"), 137);
  expect_after(kWithdrawalTarget, 7, "an exit");
  restart_daemon_of(run, 2);
  expect_after(15s, 7, "a restart of the peer's daemon");

  containerd.absent = true;
  restart_daemon_of(run, kOwner);
  for (int i = 0; i < 10; ++i) expect_after(2s, 7, "a restart of the daemon without containerd");
  containerd.exit(owners_task(run, "web"), 0);
  expect_after(kWithdrawalTarget, 6, "an exit without containerd");
  containerd.absent = false;
  expect_after(15s, 6, "the return of containerd");

  owners_task(run, "web").unhealthy_from = world.now();
  expect_after(1s + kWithdrawalTarget, 5, "a failed health check");
  reboot_owner_without_containerd(run, 1s);
  world.run_for(10s);
  expect(run, leads_to_live(run, 2, web, 4), "a task gets requests after its host's reboot");

  run.cluster.repair();
  expect_after(60s, 8, "the return of the manager");
  return report_of(run);
}

Report survives_reboot_without_containerd(World& world, Duration off) {
  Run run(world, {.hosts = 2});
  deploy_on_owner(run, run.user.web_service("one", kWebPort, 1));
  manager::ServiceSpec spec = run.user.web_service("all", kAppPort, 0);
  spec.mode = manager::ServiceMode::kGlobal;
  run.user.must(run.user.create(spec));
  require(runs_within(run, 30s, "all", 2), "the global service does not start");
  world.run_for(3s);
  const manager::TaskId global = owners_task(run, "all").task;
  const auto counts = [&] {
    const manager::Task* const task = run.cluster.leader()->store().task(global);
    return task != nullptr && task->desired == manager::TaskState::kRunning && !task->is_over();
  };

  reboot_owner_without_containerd(run, off);
  const bool evicted = !counts();
  world.run_for(6s);
  expect(run, !evicted || !counts(), "the eviction of a dead task is undone");
  const Load load(run.cluster, 0, kAppPort);
  const Instant since = world.now();
  expect(run, serves_within(run, 30s, 0, kWebPort), "the only replica is not replaced");
  world.run_for(15s);
  expect(run, load.failed_since(since) == 0, "the dead global task gets requests");
  expect(run, !counts(), "the dead global task counts as running");

  run.cluster.repair();
  expect(run, runs_within(run, 60s, "all", 2), "the global task does not return with containerd");
  return report_of(run);
}

Report quick_reboot(World& world) { return survives_reboot_without_containerd(world, 1s); }
Report slow_reboot(World& world) { return survives_reboot_without_containerd(world, 40s); }

Report gossip_replaces_no_storage(World& world) {
  Run run(world, {.hosts = 4});
  manager::ServiceSpec data = run.user.web_service("data", kAppPort, 1);
  add_mount(data, "bind", "/srv");
  data.labels[manager::kStableLabel] = "false";
  deploy_on_owner(run, data);
  deploy_on_owner(run, run.user.web_service("web", kWebPort, 1));
  run.cluster.network().block(0, kOwner);
  run.cluster.network().block(kOwner, 0);
  world.run_for(30s);
  kill_only_task(run, "data");
  kill_only_task(run, "web");
  expect(run, runs_within(run, 20s, "web", 1), "the ended task is not replaced");
  expect(run, !runs_within(run, 60s, "data", 1), "gossip starts a task with lasting storage");
  run.cluster.repair();
  expect(run, runs_within(run, 60s, "data", 1), "the task with storage does not return");
  return report_of(run);
}

// The leader still takes the session of the earlier boot for open, and other nodes hear the host.
Report reboot_without_a_session(World& world) {
  Run run(world, {.hosts = 3});
  deploy_on_owner(run, run.user.web_service("web", kWebPort, 1));
  run.cluster.power_off(kOwner);
  run.cluster.network().block_port(kOwner, kClusterPort);
  world.run_for(1s);
  run.cluster.start_daemon(kOwner);
  expect(run, runs_within(run, 25s, "web", 1), "the ended task waits until its node is down");
  return report_of(run);
}

}  // namespace

std::vector<Scenario> withdrawal_scenarios() {
  return {
      {"ended-task-gets-no-requests-without-a-manager", ended_task_without_a_manager},
      {"quick-reboot-without-containerd", quick_reboot},
      {"slow-reboot-without-containerd", slow_reboot},
      {"gossip-replaces-no-task-with-storage", gossip_replaces_no_storage},
      {"reboot-without-a-session", reboot_without_a_session},
  };
}

}  // namespace shoal::cluster_sim
