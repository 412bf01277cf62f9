#include "tests/sim/cluster/random_run.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/container_workload.h"
#include "tests/sim/cluster/faults.h"
#include "tests/sim/cluster/membership_workload.h"
#include "tests/sim/cluster/move_workload.h"
#include "tests/sim/cluster/network_workload.h"
#include "tests/sim/cluster/workload.h"

namespace shoal::cluster_sim {
namespace {

// TCP's backoff, an update and the restarts after it all fit into this time.
constexpr Duration kRestTimeout = 180s;
constexpr uint64_t kEntriesPerFrequentSnapshot = 10;
constexpr ClusterPorts kOtherPorts{2400, 7950, 4800};

ClusterShape shape_of(const RunPlan& plan) {
  return {.hosts = size_t{plan.hosts} + plan.spare_hosts,
          .managers = plan.managers,
          .path_checks = plan.path_checks,
          .spare_hosts = plan.spare_hosts,
          .snapshot_interval = plan.frequent_snapshots ? kEntriesPerFrequentSnapshot : 0,
          .encrypted = plan.encrypted,
          .encrypted_ingress = plan.encrypted_ingress,
          .ports = plan.other_ports ? kOtherPorts : ClusterPorts(),
          .autolock = plan.autolock,
          .init_fails_at = plan.init_fails_at};
}

class PlannedRun {
 public:
  PlannedRun(World& world, const RunPlan& plan)
      : plan_(plan),
        run_(world, shape_of(plan)),
        faults_(run_.cluster),
        workload_(run_, plan),
        containers_(run_, plan),
        membership_(run_, faults_),
        networks_(run_, faults_),
        moves_(run_, [this](const Step& step, HostIndex host, HostIndex peer) {
          carry_out(step, host, peer);
        }) {
    for (HostIndex host = 0; host < run_.cluster.size(); ++host) {
      run_.cluster.machine(host).loses_unsynced_files = plan.loses_unsynced_files;
    }
  }

  Report run() {
    run_.checker.watch_outcomes();
    const bool heals = std::ranges::none_of(plan_.steps, &Step::forever);
    Duration end = RunPlan::kCalmTime;
    for (const Step& step : plan_.steps) {
      run_.world.after(step.at, [this, &step] { perform(step); });
      end =
          std::max(end, step.at + std::max(step.lasts, heals ? Duration() : RunPlan::kOutcomeTime));
    }
    run_.world.after(RunPlan::kCalmTime - 1ms, [this] { check_calm(); });
    run_.world.run_for(end + 1s);
    if (heals) {
      networks_.wait();
      moves_.wait();
      membership_.wind_up();
      workload_.restore();
      moves_.wind_up();
      if (run_.checker.expect_rest(kRestTimeout)) {
        run_.checker.expect_one_copy();
        networks_.wind_up();
        containers_.wind_up();
      }
    }
    Report report = run_.checker.report();
    for (const Step& step : plan_.steps) {
      if (is_lasting(step.action)) ++report.seen[info_of(step.action).name];
    }
    for (const auto& [step, outcome] : events_) {
      if (status_of(outcome).ok()) ++report.seen[info_of(step->action).name];
    }
    return report;
  }

 private:
  static Status status_of(const Operator::Outcome& outcome) {
    return outcome->value_or(deadline_exceeded("the request has no answer"));
  }

  HostIndex look_up(const Target& target) {
    if (target.by == Target::By::kLeader && run_.cluster.leader() != nullptr) {
      return run_.cluster.leader()->process().host();
    }
    if (target.by != Target::By::kTask) return target.host;
    const auto tasks = run_.cluster.running(service_name(target.service));
    return tasks.empty() ? target.host : tasks[target.host % tasks.size()].first;
  }

  void perform(const Step& step) {
    const HostIndex host = hosts_.try_emplace(step.host, look_up(step.host)).first->second;
    HostIndex peer = look_up(step.peer);
    if (peer == host) peer = (host + 1) % plan_.hosts;
    run_.world.trace("step",
                     describe(step) + " host=" + host_name(host) + " peer=" + host_name(peer));
    if (Operator::Outcome outcome = carry_out(step, host, peer)) {
      events_.emplace_back(&step, std::move(outcome));
    }
  }

  // Returns null for a lasting fault.
  Operator::Outcome carry_out(const Step& step, HostIndex host, HostIndex peer) {
    if (is_lasting(step.action)) {
      faults_.begin(step, host, peer);
      return nullptr;
    }
    if (step.action == Action::kMoveData) return moves_.perform(step, host);
    if (concerns_network(step.action)) return networks_.perform(step, host);
    if (concerns_membership(step.action)) return membership_.perform(step, host);
    if (concerns_container(step.action)) return containers_.perform(step, host);
    return workload_.perform(step, host);
  }

  // This is the run's control: before the first fault, nothing may fail.
  void check_calm() {
    for (const auto& [step, outcome] : events_) {
      if (const Status status = status_of(outcome); !status) {
        run_.checker.violation("calm/step-fails", describe(*step) + ": " + status.error().message);
      }
      if (step->action != Action::kDeploy || plan_.services.at(step->service).is_job()) continue;
      for (HostIndex host = 0; host < plan_.hosts; ++host) {
        const std::string failure = send_request(run_.cluster, host, service_port(step->service));
        if (!failure.empty()) run_.checker.violation("calm/request-fails", failure);
      }
    }
  }

  const RunPlan& plan_;
  Run run_;
  ActiveFaults faults_;
  Workload workload_;
  ContainerWorkload containers_;
  MembershipWorkload membership_;
  NetworkWorkload networks_;
  MoveWorkload moves_;
  std::map<Target, HostIndex> hosts_;
  std::vector<std::pair<const Step*, Operator::Outcome>> events_;
};

}  // namespace

Report run_plan(World& world, const RunPlan& plan) {
  world.trace("run", describe(plan));
  return PlannedRun(world, plan).run();
}

}  // namespace shoal::cluster_sim
