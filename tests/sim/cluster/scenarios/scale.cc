// The life of a global service in a cluster of any size.
#include <sys/resource.h>

#include <algorithm>
#include <iomanip>
#include <iostream>

#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

constexpr size_t kManagers = 3;
// With more hosts, the tasks are only on the ingress network, and no paths are checked. The
// simulation would otherwise need too much time and memory.
constexpr size_t kMaxHostsInFull = 250;
// A new leader waits 30 s for the nodes, so a wrong verdict can take that long.
constexpr Duration kVerdictTime = 35s;

class LargeCluster {
 public:
  LargeCluster(World& world, size_t hosts)
      : run_(world, {.hosts = hosts,
                     .managers = kManagers,
                     .path_checks = hosts <= kMaxHostsInFull,
                     .join_batch = 100}),
        healthy_(hosts, true) {
    end_step("join");
  }

  void start() {
    manager::ServiceSpec web = run_.user.web_service("web", kWebPort, 0);
    web.mode = manager::ServiceMode::kGlobal;
    if (run_.cluster.size() > kMaxHostsInFull) web.task.networks.clear();
    web.update.parallelism = run_.cluster.size() / 10;
    run_.user.must(run_.user.create(web));
    await("start", 120s, [this] { return unserved(); });
    tasks_ = running_tasks(run_, "web");
  }

  void update() {
    run_.user.must(run_.user.update("web", "update",
                                    [](manager::ServiceSpec& spec) { spec.task.image = "web:2"; }));
    await("update", 300s, [this]() -> std::string {
      const manager::Service& web = **store().find_service("web");
      if (web.update.state != manager::UpdateState::kCompleted) return "the update has not ended";
      return unserved();
    });
    expect(run_, count_lost(run_, "web", tasks_) == tasks_.size(), "old tasks outlive the update");
  }

  void lose_leader() {
    const raft::Term term = run_.cluster.leader()->raft_status().term;
    lose({run_.cluster.leader()->process().host()});
    await("lose the leader", 90s, [&]() -> std::string {
      const ManagerDaemon* const leader = run_.cluster.leader();
      if (leader == nullptr || leader->raft_status().term <= term) return "there is no new leader";
      return unserved();
    });
  }

  void lose_a_tenth() {
    std::vector<HostIndex> hosts;
    for (HostIndex host = 9; host < run_.cluster.size(); host += 10) hosts.push_back(host);
    lose(hosts);
    await("lose a tenth", 90s, [this] { return unserved(); });
  }

  Report finish() {
    run_.world.run_for(kVerdictTime);
    await("idle", 0s, [this] { return unserved(); });
    expect_seen("a node is declared down",
                static_cast<size_t>(std::ranges::count(healthy_, false)));
    expect_seen("a node returns", 0);
    expect_seen("a task starts", size_t{2} * run_.cluster.size());
    expect_seen("a task is stopped for an update", run_.cluster.size());
    // The checker reports every other stop.
    return report_of(run_);
  }

 private:
  const manager::Store& store() {
    require(run_.cluster.leader() != nullptr, "the cluster has lost its leader");
    return run_.cluster.leader()->store();
  }

  void lose(const std::vector<HostIndex>& hosts) {
    for (const HostIndex host : hosts) {
      healthy_.at(host) = false;
      run_.cluster.power_off(host);
    }
  }

  // Returns an empty string if the leader has the right verdict on each host, and each healthy host
  // runs one task and balances its port over the tasks of exactly the healthy hosts.
  std::string unserved() {
    const manager::Store& objects = store();
    const auto wanted = static_cast<size_t>(std::ranges::count(healthy_, true));
    for (HostIndex host = 0; host < run_.cluster.size(); ++host) {
      const manager::Node& node = *objects.node(run_.cluster.machine(host).node.id);
      const auto state = healthy_[host] ? manager::NodeState::kReady : manager::NodeState::kDown;
      if (run_.cluster.leader()->state_of(node) != state) {
        return host_name(host) + (healthy_[host] ? " is not ready" : " is not down");
      }
    }
    std::set<HostIndex> hosts;
    for (const auto& [host, container] : run_.cluster.running("web")) {
      if (!hosts.insert(host).second) return host_name(host) + " runs two tasks";
    }
    if (hosts.size() != wanted) return std::to_string(hosts.size()) + " tasks run";
    for (const HostIndex host : hosts) {
      const std::vector<Ip> backends = run_.cluster.machine(host).kernel.backends(kWebPort);
      if (backends.size() != wanted) {
        return host_name(host) + " has " + std::to_string(backends.size()) + " backends";
      }
    }
    for (const HostIndex host : hosts) {
      const std::vector<Ip> backends = run_.cluster.machine(host).kernel.backends(kWebPort);
      if (std::set(backends.begin(), backends.end()).size() != wanted) {
        return host_name(host) + " does not use every task";
      }
      for (const Ip& backend : backends) {
        const std::string failure = send_request_to(run_.cluster, host, backend);
        if (!failure.empty()) return "a request to " + host_name(host) + " fails: " + failure;
      }
    }
    return "";
  }

  void await(const std::string& step, Duration timeout, const std::function<std::string()>& unmet) {
    const Instant end = run_.world.now() + timeout;
    for (std::string why; !(why = unmet()).empty(); run_.world.run_for(1s)) {
      if (run_.world.now() < end) continue;
      for (const Violation& each : run_.checker.report().violations) {
        why.append("; ").append(each.text);
      }
      throw SetUpFailed(why.insert(0, "the step \"" + step + "\" does not end: "));
    }
    end_step(step);
  }

  // Prints the simulated seconds and CPU seconds of the step, and the simulator's own totals.
  void end_step(const std::string& step) {
    const ManagerDaemon* const leader = run_.cluster.leader();
    std::vector<Duration> used;
    before_.resize(run_.cluster.size());
    for (HostIndex host = 0; host < run_.cluster.size(); ++host) {
      const Duration total = run_.cluster.machine(host).cpu.used;
      used.push_back(total - std::exchange(before_[host], total));
    }
    rusage usage{};
    getrusage(RUSAGE_SELF, &usage);
    std::cout << std::fixed << std::setprecision(1) << step << ": seconds="
              << seconds_of(run_.world.now() - std::exchange(step_began_, run_.world.now()))
              << " leader_cpu=" << seconds_of(used.at(leader->process().host()))
              << " worker_cpu=" << seconds_of(used.at(kManagers))
              << " simulator_cpu=" << usage.ru_utime.tv_sec + usage.ru_stime.tv_sec
              << " simulator_mb=" << usage.ru_maxrss / 1024 << '\n'
              << std::flush;
  }

  void expect_seen(const std::string& situation, size_t times) {
    const auto seen = run_.checker.report().seen.find(situation);
    const uint64_t count = seen == run_.checker.report().seen.end() ? 0 : seen->second;
    expect(run_, count == times,
           situation + " " + std::to_string(count) + " times, not " + std::to_string(times));
  }

  Run run_;
  std::vector<bool> healthy_;  // by host
  Tasks tasks_;                // from before the update
  Instant step_began_;
  std::vector<Duration> before_;  // each host's CPU time when the step began
};

// A global service with a port starts and is updated. The leader's host then loses power, and then
// a tenth of all hosts. No other host is declared down or loses its task.
Report large_cluster(World& world, size_t hosts) {
  LargeCluster cluster(world, hosts);
  cluster.start();
  cluster.update();
  cluster.lose_leader();
  cluster.lose_a_tenth();
  return cluster.finish();
}

}  // namespace

std::vector<Scenario> scale_scenarios() {
  return {
      {"large-cluster", nullptr, large_cluster},
  };
}

}  // namespace shoal::cluster_sim
