// Scenarios in which the operator moves a database to another node. The judge follows its rows.
#include <functional>
#include <string>
#include <tuple>
#include <vector>

#include "tests/sim/cluster/faults.h"
#include "tests/sim/cluster/move_workload.h"
#include "tests/sim/cluster/random_run.h"
#include "tests/sim/cluster/scenarios/support.h"
#include "tests/sim/cluster/workload.h"

namespace shoal::cluster_sim {
namespace {

PlannedService any_database(World& world) {
  using Storage = PlannedService::Storage;
  const std::vector kinds = {Storage::kRowsInVolume, Storage::kRowsInBind,
                             Storage::kRowsInAnonymous};
  return {.storage = kinds.at(world.rng().below(kinds.size())), .restart_delay = 1s};
}

// A cluster of three managers that runs the database s0.
class MovingDatabase {
 public:
  explicit MovingDatabase(World& world)
      : run(world, {.hosts = 3, .managers = 3}),
        plan_{.hosts = 3, .services = {any_database(world)}},
        faults_(run.cluster),
        workload_(run, plan_),
        moves_(run, std::bind_front(&ActiveFaults::begin, &faults_)) {
    run.user.must(workload_.perform({.action = Action::kDeploy}, 0));
    require(runs_within(run, 30s, service_name(0), 1), "the database does not start");
    world.run_for(3s);
  }

  HostIndex host() {
    const auto tasks = run.cluster.running(service_name(0));
    require(tasks.size() == 1, "the database does not run once");
    return tasks.front().first;
  }
  // Moves the rows to the host after `from`. Returns when the command and its fault have ended.
  Status move(HostIndex from, const PlannedMove& details, Duration lasts = {}) {
    const Operator::Outcome outcome =
        moves_.perform({.action = Action::kMoveData, .lasts = lasts, .amount = 1, .move = details},
                       (from + 1) % run.cluster.size());
    moves_.wait();
    return **outcome;
  }
  void expect_recovery() {
    run.world.run_until(60s, [this] { return run.cluster.all_ready(); });
    moves_.wind_up();
    run.checker.expect_one_copy();
  }

  Run run;

 private:
  const RunPlan plan_;
  ActiveFaults faults_;
  Workload workload_;
  MoveWorkload moves_;
};

// The control is a move without a fault.
Report move_survives_a_fault_at_each_step(World& world) {
  using Victim = PlannedMove::Victim;
  MovingDatabase db(world);
  const HostIndex first = db.host();
  const Status control = db.move(first, {});
  expect(db.run, control.ok() && db.host() != first, "a move without a fault fails");
  db.expect_recovery();
  const std::vector faults = {Action::kDaemonCrash, Action::kPowerFailure, Action::kIsolation,
                              Action::kBlackout};
  const std::vector victims = {Victim::kSource, Victim::kTarget, Victim::kLeader};
  for (uint32_t step = 1; step <= kMaxMoveSteps && report_of(db.run).violations.empty(); ++step) {
    const PlannedMove details{.fault_after = step,
                              .fault = faults.at(world.rng().below(faults.size())),
                              .victim = victims.at(world.rng().below(victims.size()))};
    std::ignore = db.move(db.host(), details, world.rng().below(4) == 0 ? 25s : 3s);
    db.expect_recovery();
  }
  return report_of(db.run);
}

Report move_that_cannot_start_goes_back(World& world) {
  MovingDatabase db(world);
  const HostIndex first = db.host();
  expect(db.run, !db.move(first, {.cannot_start = true}).ok(), "the command reports a success");
  db.expect_recovery();
  const Report report = report_of(db.run);
  expect(db.run, report.seen.contains("a move goes back") && db.host() == first,
         "the database does not go back");
  return report_of(db.run);
}

Report stopped_service_stays_stopped(World& world) {
  MovingDatabase db(world);
  const std::string name = service_name(0);
  const HostIndex first = db.host();
  db.run.user.must(db.run.user.stop(name));
  require(runs_within(db.run, 30s, name, 0), "the database does not stop");
  expect(db.run, db.move(first, {}).ok(), "the move of a stopped service fails");
  expect(db.run, !runs_within(db.run, 30s, name, 1), "the move starts a stopped service");
  expect(db.run, db.run.cluster.leader()->process().warnings().empty(), "a warning remains");
  db.run.user.must(
      db.run.user.update(name, "start", [](manager::ServiceSpec& spec) { ++spec.task.force; }));
  db.expect_recovery();
  expect(db.run, db.host() != first, "the database starts on its old node");
  return report_of(db.run);
}

// The only manager is lost, and the backup is older than the move or from the middle of it. The
// database runs only on workers, so the operator has no reason to name a copy.
Report restore_finds_a_database_that_moved(World& world) {
  RunPlan plan{.hosts = 3, .services = {any_database(world)}};
  plan.services.front().nodes = PlannedService::Nodes::kWorkers;
  const auto backup_after = static_cast<uint32_t>(world.rng().below(uint64_t{2} * kMaxMoveSteps));
  plan.steps = {{.number = 1, .action = Action::kDeploy},
                {.number = 2, .action = Action::kBackup, .at = 9s},
                {.number = 3,
                 .action = Action::kMoveData,
                 .at = 12s,
                 .host = {.host = 1},
                 .move = {.fault_after = backup_after, .fault = Action::kBackup}},
                {.number = 4, .action = Action::kDestroyManagers, .at = 40s, .lasts = 2s},
                {.number = 5, .action = Action::kRestore, .at = 50s}};
  Report report = run_plan(world, plan);
  for (const Step& step : plan.steps) {
    require(report.seen.contains(info_of(step.action).name), "a step fails: " + describe(step));
  }
  return report;
}

}  // namespace

std::vector<Scenario> moves_scenarios() {
  return {
      {"move-survives-a-fault-at-each-step", move_survives_a_fault_at_each_step},
      {"move-that-cannot-start-goes-back", move_that_cannot_start_goes_back},
      {"stopped-service-stays-stopped-in-a-move", stopped_service_stays_stopped},
      {"restore-finds-a-database-that-moved", restore_finds_a_database_that_moved},
  };
}

}  // namespace shoal::cluster_sim
