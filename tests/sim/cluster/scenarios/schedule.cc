// Scenarios for jobs with the label shoal.schedule.
#include <algorithm>

#include "model/settings/service_labels.h"
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

constexpr char kJob[] = "dump";

// Creates a job, lets its containers exit after `length`, and checks that they never overlap.
struct WatchedJob {
  WatchedJob(Run& owner, const char* schedule) : run(owner) {
    for (HostIndex host = 0; host < run.cluster.size(); ++host) {
      Containerd& containerd = run.cluster.machine(host).containerd;
      auto& starting = containerd.observer.starting;
      starting = [this, &containerd, check = starting](const Container& container) {
        check(container);
        started(containerd, container.task);
      };
      containerd.observer.stopping = [this](const Container& container) {
        expect(run, !container.runs(), "a run was interrupted");
      };
    }
    manager::ServiceSpec spec = run.user.web_service(kJob, kWebPort, 1);
    spec.ports.clear();
    spec.mode = manager::ServiceMode::kReplicatedJob;
    spec.labels[manager::kScheduleLabel] = schedule;
    spec.task.placement.constraints = {kOnWorkers};
    run.user.must(run.user.create(spec));
  }

  void started(Containerd& containerd, const manager::TaskId& task) {
    for (const auto& [host, other] : run.cluster.running(kJob)) {
      expect(run, other->task == task, "two runs overlap");
    }
    ++starts;
    run.cluster.world().after(length, [this, &containerd, task] {
      for (auto& [id, container] : containerd.containers) {
        if (container.task == task && container.runs()) containerd.exit(container, exit_code);
      }
    });
  }

  void expect_starts(size_t count, Duration within, const std::string& when) {
    run.cluster.world().run_for(within);
    expect(run, starts == count,
           std::to_string(starts) + " runs instead of " + std::to_string(count) + " " + when);
    starts = 0;
  }

  Run& run;
  Duration length = 2s;
  int exit_code = 0;
  size_t starts = 0;
};

// Runs until the clocks show that second of a minute.
void run_to_second(World& world, Duration second) {
  world.run_for((second + 1min - Duration(world.wall().nanoseconds) % 1min) % 1min);
}

void change_image(manager::ServiceSpec& spec) { spec.task.image += "0"; }

// In each minute, the leader dies at about the moment at which it starts the run.
Report each_time_runs_once(World& world) {
  Run run(world, {5, 3});
  run_to_second(world, 30s);
  WatchedJob job(run, "* * * * *");
  run.user.must(run.user.update(kJob, "redeploy", change_image));
  job.expect_starts(0, 20s, "after two deployments");
  for (int round = 0; round < 4; ++round) {
    run_to_second(world, 59s);
    world.run_for(world.between(995ms, 1020ms));
    const ManagerDaemon* const leader = run.cluster.leader();
    for (HostIndex host = 0; host < 3; ++host) {
      if (run.cluster.manager(host) == leader) run.cluster.kill_daemon(host);
    }
    world.run_for(world.between(0s, 10s));
    run.cluster.repair();
    job.expect_starts(1, 40s, "across a change of leader");
  }
  return report_of(run);
}

Report missed_times_run_once(World& world) {
  Run run(world, {3, 1});
  run_to_second(world, 30s);
  WatchedJob job(run, "* * * * *");
  job.length = 190s;
  job.expect_starts(1, 40s, "at the first time");
  job.length = 2s;
  run.user.must(run.user.update(kJob, "redeploy", change_image));
  job.expect_starts(0, 175s, "during a long run");
  job.expect_starts(1, 45s, "after a long run");

  run.cluster.kill_daemon(0);
  world.run_for(195s);
  run.cluster.repair();
  job.expect_starts(1, 45s, "after three minutes without a manager");
  run.user.must(run.user.scale(kJob, 2));
  job.expect_starts(0, 5s, "after a change of the replicas");
  return report_of(run);
}

Report clock_steps_repeat_no_run(World& world) {
  Run run(world, {2, 1});
  WatchedJob job(run, "0 * * * *");
  run_to_second(world, 10s);
  world.step_clocks(5h);
  job.expect_starts(1, 20s, "after a step over five times");
  world.step_clocks(-(Duration(world.wall().nanoseconds) % 1h) - 10s);
  job.expect_starts(0, 30s, "when a time comes again");
  world.step_clocks(1h);
  job.expect_starts(1, 20s, "at the next time");

  world.step_clocks(-6h);
  job.expect_starts(0, 20s, "after a long step back");
  run.user.must(run.user.update(kJob, "force", [](auto& spec) { ++spec.task.force; }));
  job.expect_starts(1, 20s, "after a forced update");
  world.step_clocks(1h);
  job.expect_starts(1, 20s, "after the schedule has resumed");
  return report_of(run);
}

// The retry would come after ten minutes.
Report next_run_replaces_retry(World& world) {
  Run run(world, {2, 1});
  run_to_second(world, 30s);
  WatchedJob job(run, "* * * * *");
  job.exit_code = 1;
  run.user.must(
      run.user.update(kJob, "delay", [](auto& spec) { spec.task.restart.delay = 10min; }));
  job.expect_starts(2, 2min, "while each run fails");
  run.user.must(
      run.user.update(kJob, "limit", [](auto& spec) { spec.task.restart = {.most_attempts = 2}; }));
  job.expect_starts(3, 80s, "with two retries");
  return report_of(run);
}

// The node of a run is cut off and returns. Then it dies, and the next one dies and is drained.
Report scheduled_runs_never_overlap(World& world) {
  Run run(world, {4, 1});
  run_to_second(world, 30s);
  WatchedJob job(run, "* * * * *");
  job.length = 1h;
  job.expect_starts(1, 40s, "at the first time");
  const auto host_of_run = [&run] {
    require(run.cluster.running(kJob).size() == 1, "the job does not run once");
    return run.cluster.running(kJob).front().first;
  };
  isolate(run, host_of_run());
  job.expect_starts(0, 200s, "while the node is silent");
  run.cluster.repair();
  job.expect_starts(0, 200s, "after the node's return");

  run.cluster.power_off(host_of_run());
  job.expect_starts(0, 300s, "within the eviction hold");
  job.expect_starts(1, 30s, "after the eviction hold");

  const HostIndex next = host_of_run();
  run.cluster.power_off(next);
  job.expect_starts(0, 60s, "before the drain");
  const std::vector<HealthWarning> warnings = run.cluster.leader()->process().warnings();
  expect(
      run,
      std::ranges::count(warnings, WarningCode(Code::kJobStateUnknown), &HealthWarning::code) == 1,
      "no warning says that the run's state is unknown");
  run.user.must(run.user.set_availability(next, manager::Availability::kDrain));
  job.expect_starts(1, 5s, "after the drain");
  return report_of(run);
}

// The managers cannot reach each other for two minutes while the node of a run is down.
Report outage_prolongs_the_wait_for_a_run(World& world) {
  Run run(world, {5, 3});
  run_to_second(world, 30s);
  WatchedJob job(run, "* * * * *");
  job.length = 1h;
  job.expect_starts(1, 40s, "at the first time");
  run.cluster.power_off(run.cluster.running(kJob).at(0).first);
  job.expect_starts(0, 60s, "before the outage");
  for (HostIndex host = 0; host < 3; ++host) run.cluster.network().block_port(host, kClusterPort);
  job.expect_starts(0, 120s, "during the outage");
  run.cluster.network().heal();
  job.expect_starts(0, 220s, "within the prolonged wait");
  job.expect_starts(1, 90s, "after the wait");
  return report_of(run);
}

}  // namespace

std::vector<Scenario> schedule_scenarios() {
  return {
      {"each-time-runs-once", each_time_runs_once},
      {"missed-times-run-once", missed_times_run_once},
      {"clock-steps-repeat-no-run", clock_steps_repeat_no_run},
      {"next-run-replaces-retry", next_run_replaces_retry},
      {"scheduled-runs-never-overlap", scheduled_runs_never_overlap},
      {"outage-prolongs-the-wait-for-a-run", outage_prolongs_the_wait_for_a_run},
  };
}

}  // namespace shoal::cluster_sim
