#include "tests/sim/cluster/search/move_generator.h"

#include <algorithm>
#include <vector>

#include "tests/sim/cluster/search/dice.h"

namespace shoal::cluster_sim {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kMoveSalt = 0x6d6f76696e676462;

class MoveGenerator : private Dice {
 public:
  MoveGenerator(uint64_t seed, RunPlan& plan) : Dice(seed ^ kMoveSalt), plan_(plan) {}

  void generate() {
    for (PlannedService& service : plan_.services) {
      service.opts_out =
          service.storage >= Storage::kAnonymous && service.storage <= Storage::kBind && one_in(3);
    }
    recovers_ = std::ranges::any_of(plan_.steps, [](const Step& step) {
      return step.action == Action::kRestore || step.action == Action::kForceNewCluster;
    });
    if (!one_in(recovers_ ? 2 : 5)) return;
    // A further fault often ends an outage early, so a sole fault stays alone.
    adds_faults_ = std::ranges::count_if(plan_.steps, is_lasting, &Step::action) != 1;
    const std::vector<Duration> starts = choose_starts();
    const uint32_t database = add_database();
    for (const Duration start : starts) plan_.steps.push_back(choose_move(start, database));
  }

 private:
  using Storage = PlannedService::Storage;
  using Victim = PlannedMove::Victim;

  uint32_t deploy(const PlannedService& service) {
    const auto index = static_cast<uint32_t>(plan_.services.size());
    plan_.services.push_back(service);
    plan_.steps.push_back({.action = Action::kDeploy, .service = index});
    return index;
  }

  uint32_t add_database() {
    PlannedService service{
        .storage = pick<Storage>({Storage::kRowsInVolume, Storage::kRowsInVolume,
                                  Storage::kRowsInBind, Storage::kRowsInAnonymous}),
        .restart_delay = 1s * number(1, 5),
        .stops_slowly = one_in(2)};
    const uint32_t database = deploy(service);
    if (service.storage == Storage::kRowsInVolume && one_in(2)) {
      service.storage = Storage::kReadsRows;
      deploy(service);
    }
    return database;
  }

  // A move begins just before or soon after another step.
  std::vector<Duration> choose_starts() {
    std::vector<Duration> others = {RunPlan::kCalmTime};
    for (const Step& step : plan_.steps) {
      if (step.at >= RunPlan::kCalmTime) others.push_back(step.at);
    }
    std::vector<Duration> starts(number(1, 3));
    for (Duration& start : starts) {
      const Duration other = pick(others);
      const Duration offset = one_in(2) ? -time(0s, 10s) : time(0s, 30s);
      start = std::max(RunPlan::kCalmTime, other + offset);
    }
    // The first backup then lacks the move.
    if (recovers_) starts.front() = RunPlan::kCalmTime + time(0s, 15s);
    return starts;
  }

  Step choose_move(Duration at, uint32_t database) {
    Step step{.action = Action::kMoveData,
              .at = at,
              .host = {.host = number(0, plan_.hosts - 1)},
              .service = database,
              .variant = bits()};
    step.move.cannot_start = one_in(5);
    if (one_in(5)) return step;
    // Reversing a move takes about as many steps again.
    step.move.fault_after = number(1, step.move.cannot_start ? 2 * kMaxMoveSteps : kMaxMoveSteps);
    step.move.victim = pick<Victim>({Victim::kSource, Victim::kTarget, Victim::kLeader});
    if (recovers_ && one_in(2)) {
      step.move.fault = Action::kBackup;
    } else if (!adds_faults_ || one_in(4)) {
      step.move.fault = pick<Action>(
          {Action::kUpdate, Action::kScale, Action::kDrain, Action::kTaskExit, Action::kMoveData});
      step.amount = number(0, 1);
    } else {
      step.move.fault = pick<Action>(
          {Action::kDaemonCrash, Action::kDaemonCrash, Action::kPowerFailure, Action::kPowerFailure,
           Action::kBlackout, Action::kPause, Action::kIsolation, Action::kCutOutbound,
           Action::kCutLink, Action::kBlockedClusterPort, Action::kHungDisk, Action::kFailingWrites,
           Action::kStoppedContainerd});
      step.lasts = one_in(2) ? time(2s, 8s) : time(15s, 90s);
      const ActionInfo& fault = info_of(step.move.fault);
      step.amount = number(fault.min_amount, fault.max_amount);
    }
    return step;
  }

  RunPlan& plan_;
  bool recovers_ = false;
  bool adds_faults_ = false;
};

}  // namespace

void add_moves(uint64_t seed, RunPlan& plan) { MoveGenerator(seed, plan).generate(); }

}  // namespace shoal::cluster_sim
