// Scenarios for a cluster of any size.
#include <sys/resource.h>

#include <algorithm>
#include <iomanip>
#include <iostream>
#include <map>

#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

constexpr size_t kManagers = 3;
// With more hosts, the tasks are only on the ingress network, and no paths are checked. The
// simulation would otherwise need too much time and memory.
constexpr size_t kMaxHostsInFull = 250;
// A new leader waits 30 s for the nodes, so a wrong verdict can take that long.
constexpr Duration kVerdictTime = 35s;

// Returns an empty string if the host balances the port over so many tasks, and each one answers.
std::string unreached_backend(Cluster& cluster, HostIndex host, size_t tasks) {
  const std::vector<Ip> backends = cluster.machine(host).kernel.backends(kWebPort);
  if (std::set(backends.begin(), backends.end()).size() != tasks) {
    return host_name(host) + " does not use every task";
  }
  for (const Ip& backend : backends) {
    const std::string failure = send_request_to(cluster, host, backend);
    if (!failure.empty()) return "a request to " + host_name(host) + " fails: " + failure;
  }
  return "";
}

// Runs the steps of a scenario, and prints what each one took. A step must end with a leader.
class Steps {
 public:
  explicit Steps(Run& run) : run_(run) {}

  void await(const std::string& step, Duration timeout, const std::function<std::string()>& unmet) {
    const Instant end = run_.world.now() + timeout;
    for (std::string why; !(why = unmet()).empty(); run_.world.run_for(1s)) {
      if ((end - run_.world.now()) % 30s == 1s) {
        std::cout << step << ": still waiting: " << why << '\n' << std::flush;
      }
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
              << " term=" << leader->raft_status().term
              << " leader_cpu=" << seconds_of(used.at(leader->process().host()))
              << " worker_cpu=" << seconds_of(used.at(kManagers))
              << " simulator_cpu=" << usage.ru_utime.tv_sec + usage.ru_stime.tv_sec
              << " simulator_mb=" << usage.ru_maxrss / 1024 << '\n'
              << std::flush;
  }

 private:
  Run& run_;
  Instant step_began_;
  std::vector<Duration> before_;  // each host's CPU time when the step began
};

class LargeCluster {
 public:
  LargeCluster(World& world, size_t hosts)
      : run_(world, {.hosts = hosts,
                     .managers = kManagers,
                     .path_checks = hosts <= kMaxHostsInFull,
                     .join_batch = 100}),
        healthy_(hosts, true) {
    steps_.end_step("join");
  }

  void start() {
    manager::ServiceSpec web = run_.user.web_service("web", kWebPort, 0);
    web.mode = manager::ServiceMode::kGlobal;
    if (run_.cluster.size() > kMaxHostsInFull) web.task.networks.clear();
    web.update.parallelism = run_.cluster.size() / 10;
    run_.user.must(run_.user.create(web));
    steps_.await("start", 120s, [this] { return unserved(); });
    tasks_ = running_tasks(run_, "web");
  }

  void update() {
    run_.user.must(run_.user.update("web", "update",
                                    [](manager::ServiceSpec& spec) { spec.task.image = "web:2"; }));
    steps_.await("update", 300s, [this]() -> std::string {
      const manager::Service& web = **store().find_service("web");
      if (web.update.state != manager::UpdateState::kCompleted) return "the update has not ended";
      return unserved();
    });
    expect(run_, count_lost(run_, "web", tasks_) == tasks_.size(), "old tasks outlive the update");
  }

  void lose_leader() {
    const raft::Term term = run_.cluster.leader()->raft_status().term;
    lose({run_.cluster.leader()->process().host()});
    steps_.await("lose the leader", 90s, [&]() -> std::string {
      const ManagerDaemon* const leader = run_.cluster.leader();
      if (leader == nullptr || leader->raft_status().term <= term) return "there is no new leader";
      return unserved();
    });
  }

  void lose_a_tenth() {
    std::vector<HostIndex> hosts;
    for (HostIndex host = 9; host < run_.cluster.size(); host += 10) hosts.push_back(host);
    lose(hosts);
    steps_.await("lose a tenth", 90s, [this] { return unserved(); });
  }

  Report finish() {
    run_.world.run_for(kVerdictTime);
    steps_.await("idle", 0s, [this] { return unserved(); });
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
      std::string fault = unreached_backend(run_.cluster, host, wanted);
      if (!fault.empty()) return fault;
    }
    return "";
  }

  void expect_seen(const std::string& situation, size_t times) {
    const auto seen = run_.checker.report().seen.find(situation);
    const uint64_t count = seen == run_.checker.report().seen.end() ? 0 : seen->second;
    expect(run_, count == times,
           situation + " " + std::to_string(count) + " times, not " + std::to_string(times));
  }

  Run run_;
  Steps steps_{run_};
  std::vector<bool> healthy_;  // by host
  Tasks tasks_;                // from before the update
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

// Managers with a fifth of a core, and two services. "web" is on an overlay and has a published
// port, so every node follows each of its tasks. "batch" has no network.
class BusyManagers {
 public:
  static constexpr size_t kTasksPerHost = 25;
  static constexpr size_t kMaxTasks = 5000;
  static constexpr raft::Term kMaxFurtherElections = 3;
  // A manager needs this much of each 100 ms in a cluster of any size.
  static constexpr Duration kIdleCost = 800us;

  // With a `scale` above 1, each host stands for so many, and the managers are slower to match.
  BusyManagers(World& world, size_t hosts, int scale)
      : run_(world, {.hosts = hosts, .managers = kManagers, .join_batch = 100}),
        budget_(kFifthOfACore / scale + kIdleCost * (scale - 1) / scale) {
    steps_.end_step("join");
    const auto tasks = static_cast<uint32_t>(std::min(hosts * kTasksPerHost, kMaxTasks / scale));
    run_.user.must(run_.user.create_network("wide", *Prefix::parse("10.201.0.0/16")));
    manager::ServiceSpec web = run_.user.web_service("web", kWebPort, tasks / 10);
    web.task.networks = {{(*run_.cluster.leader()->store().find_network("wide"))->id}};
    web.update.parallelism = web.replicas / 4;
    manager::ServiceSpec batch{.name = "batch", .replicas = tasks - web.replicas};
    batch.task.image = web.task.image;
    batch.update.parallelism = 0;
    for (manager::ServiceSpec* spec : {&web, &batch}) {
      spec->task.placement.constraints = {kOnWorkers};
      run_.user.must(run_.user.create(*spec));
      outdated_[spec->name] = {};
    }
    await("start");
    for (HostIndex host = 0; host < kManagers; ++host) {
      run_.cluster.machine(host).cpu.byte_price = scale;
    }
    throttle_managers(run_, budget_);
  }

  // Each term counts as an election, even if no manager wins it.
  void update_and_lose_the_leader() {
    const raft::Term before = term();
    begin_updates();
    steps_.await("begin the update", 300s, [this]() -> std::string {
      check_harm();
      const Tasks& old = outdated_.at("batch");
      if (run_.cluster.leader() == nullptr) return "there is no leader";
      return count_lost(run_, "batch", old) < old.size() / 4 ? "few tasks have stopped" : "";
    });
    const HostIndex leader = run_.cluster.leader()->process().host();
    killed_ = leader;
    run_.cluster.kill_daemon(leader);
    run_.world.run_for(10s);
    run_.cluster.start_daemon(leader);
    await("update under a new leader");
    const raft::Term further = term() - before - 1;
    expect(run_, further <= kMaxFurtherElections,
           "the update causes " + std::to_string(further) + " further elections");
  }

  // For a minute of another update, the managers have far too little time even for heartbeats.
  void overload() {
    begin_updates();
    throttle_managers(run_, kFifthOfACore / 40);
    run_.world.run_for(1min);
    throttle_managers(run_, budget_);
    await("recover from overload");
  }

  // The checker reports a task that stops for any other reason than the updates.
  Report finish() {
    const raft::Term before = term();
    run_.world.run_for(kVerdictTime);
    steps_.await("idle", 0s, [this] { return unsettled(); });
    expect(run_, term() == before, "the elections continue");
    return report_of(run_);
  }

 private:
  raft::Term term() { return run_.cluster.leader()->raft_status().term; }
  void await(const std::string& step) {
    steps_.await(step, 600s, [this] { return unsettled(); });
  }

  // It ends the run at the first harm, because an overload that feeds itself is slow to simulate.
  void check_harm() {
    const Report& report = run_.checker.report();
    for (const char* exception : {"slot-on-lost-node", "slot-on-stuck-node"}) {
      require(!report.exceptions.contains(exception), "a slot runs twice");
    }
    const ManagerDaemon* const leader = run_.cluster.leader();
    for (HostIndex host = 0; leader != nullptr && host < run_.cluster.size(); ++host) {
      const manager::Node& node = *leader->store().node(run_.cluster.machine(host).node.id);
      require(host == killed_ || node.status.state != manager::NodeState::kDown,
              "a healthy node is declared down: " + host_name(host));
    }
  }

  void begin_updates() {
    const std::string image = "web:" + std::to_string(++release_);
    std::vector<Operator::Outcome> outcomes;
    outcomes.reserve(outdated_.size());
    for (auto& [name, old] : outdated_) {
      old = running_tasks(run_, name);
      outcomes.push_back(
          run_.user.update(name, "update", [image](auto& spec) { spec.task.image = image; }));
    }
    for (const Operator::Outcome& outcome : outcomes) run_.user.must(outcome);
  }

  // Returns an empty string if all nodes are ready, exactly the new tasks run, and every host
  // balances the port over all tasks of "web".
  std::string unsettled() {
    check_harm();
    if (!run_.cluster.all_ready()) return "there is no leader, or a node is not ready";
    for (const auto& [name, old] : outdated_) {
      const manager::Service& service = **run_.cluster.leader()->store().find_service(name);
      if (!old.empty() && service.update.state != manager::UpdateState::kCompleted) {
        return name + ": " + service.update.message;
      }
      const size_t running = run_.cluster.running(name).size();
      if (running != service.spec.replicas)
        return name + " runs " + std::to_string(running) + " tasks";
      if (count_lost(run_, name, old) != old.size()) return name + " still runs old tasks";
    }
    const size_t wanted = run_.cluster.running("web").size();
    for (HostIndex host = 0; host < run_.cluster.size(); ++host) {
      std::string fault = unreached_backend(run_.cluster, host, wanted);
      if (!fault.empty()) return fault;
    }
    return "";
  }

  Run run_;
  const Duration budget_;  // of each manager
  std::optional<HostIndex> killed_;
  Steps steps_{run_};
  std::map<std::string, Tasks> outdated_;  // by service: the tasks from before its last update
  int release_ = 1;
};

Report busy_managers(World& world, size_t hosts) {
  BusyManagers cluster(world, hosts, 1);
  cluster.update_and_lose_the_leader();
  cluster.overload();
  return cluster.finish();
}

// 100 hosts stand for 1,000, and each manager has 2.7 % of a core.
Report busy_managers_model(World& world) {
  BusyManagers cluster(world, 100, 10);
  cluster.update_and_lose_the_leader();
  return cluster.finish();
}

}  // namespace

std::vector<Scenario> scale_scenarios() {
  return {
      {"large-cluster", nullptr, large_cluster},
      {"busy-managers", nullptr, busy_managers},
      {"busy-managers-model", busy_managers_model},
  };
}

}  // namespace shoal::cluster_sim
