#include "tests/sim/cluster/search/generator.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "tests/sim/cluster/search/container_generator.h"
#include "tests/sim/cluster/search/dice.h"
#include "tests/sim/cluster/search/membership_generator.h"
#include "tests/sim/cluster/search/move_generator.h"
#include "tests/sim/cluster/search/network_generator.h"

namespace shoal::cluster_sim {
namespace {

using namespace std::chrono_literals;

// It separates the plan's random numbers from those of the world, which has the same seed.
constexpr uint64_t kPlanSalt = 0x706c616e6e696e67;
constexpr uint32_t kMinHosts = 3;
constexpr uint32_t kMaxHostsForAnHour = 4;
constexpr uint32_t kPlannedServices = 3;
// A round's steps happen within this time, so some come before a node is declared down and some
// after.
constexpr Duration kRoundTime = 40s;

bool breaks_paths(Action action) {
  return (action >= Action::kPartition && action <= Action::kCutLink) ||
         action == Action::kBlockedDataPort || action == Action::kBlockedTunnelPort;
}

class PlanGenerator : private Dice {
 public:
  explicit PlanGenerator(uint64_t seed) : Dice(seed ^ kPlanSalt), seed_(seed) {}

  RunPlan generate(uint32_t max_hosts) {
    // In a long plan, a later step often ends an outage before it is due. A focused plan has one or
    // two long faults and few events, all on one host.
    const bool focused = number(1, 5) <= 2;
    faults_ = choose_actions(true, focused ? 2 : number(2, 5));
    events_ = choose_actions(false, focused ? 2 : number(2, 7));
    choose_shape(max_hosts);
    add_workload();
    Duration start = RunPlan::kCalmTime + time(0s, 5s);
    if (focused) {
      focus_ = new_target(one_in(4) ? Target::By::kLeader : Target::By::kTask);
      focus_->service = 0;
      const uint32_t faults = number(1, 2);
      add_round(start, faults, faults == 1 && !one_in(6) ? number(1, 2) : number(0, 1));
    } else {
      for (uint32_t rounds = number(1, 3); rounds > 0; --rounds) {
        const uint32_t faults = number(1, 3);
        add_round(start, faults, number(1, 5));
        start += time(20s, 60s);
      }
    }
    add_containers(seed_, plan_);
    // Path checks are expensive to simulate.
    plan_.path_checks = one_in(8) || std::ranges::any_of(plan_.steps, breaks_paths, &Step::action);
    add_membership(seed_, plan_);
    add_network_updates(seed_, plan_);
    add_moves(seed_, plan_);
    std::ranges::stable_sort(plan_.steps, {}, &Step::at);
    uint32_t position = 0;
    for (Step& step : plan_.steps) step.number = ++position;
    return plan_;
  }

 private:
  bool uses(Action action) const {
    return std::ranges::count(is_lasting(action) ? faults_ : events_, action) > 0;
  }

  std::vector<Action> choose_actions(bool lasting, uint32_t count) {
    std::vector<Action> weighted;
    for (const ActionInfo& info : all_actions()) {
      if (is_lasting(info.action) == lasting && info.action < Action::kRunContainer)
        weighted.insert(weighted.end(), info.weight, info.action);
    }
    std::vector<Action> chosen(count);
    for (Action& action : chosen) {
      action = pick(weighted);
      std::erase(weighted, action);
    }
    return chosen;
  }

  void choose_shape(uint32_t max_hosts) {
    const uint32_t hosts = number(kMinHosts, max_hosts);
    plan_.spare_hosts = uses(Action::kJoin) ? std::min(number(1, 2), hosts - 2) : 0;
    plan_.hosts = hosts - plan_.spare_hosts;
    plan_.managers = plan_.hosts < 3 || number(1, 5) <= 2 ? 1 : 3;
    plan_.encrypted = one_in(2) || uses(Action::kBlockedTunnelPort);
    plan_.loses_unsynced_files = one_in(2);
    plan_.frequent_snapshots = one_in(3);
    allows_minutes_ = !one_in(4);
    allows_forever_ = allows_minutes_ && one_in(2);
    needs_an_hour_ = hosts <= kMaxHostsForAnHour && one_in(20);
  }

  PlannedService choose_service(bool sole, bool may_store, bool may_be_job) {
    using Mode = PlannedService::Mode;
    using Storage = PlannedService::Storage;
    PlannedService service;
    if (!sole && one_in(4)) service.mode = Mode::kGlobal;
    if (may_be_job && one_in(2))
      service.mode = pick<Mode>({Mode::kJob, Mode::kGlobalJob, Mode::kScheduledJob});
    const bool global = service.mode == Mode::kGlobal || service.mode == Mode::kGlobalJob;
    service.replicas = global || sole || one_in(3) ? 1 : number(2, 8);
    if (one_in(3) && plan_.hosts > plan_.managers) service.nodes = PlannedService::Nodes::kWorkers;
    if (one_in(10)) service.nodes = PlannedService::Nodes::kLastHost;
    service.restart_delay = 1s * number(1, 5);
    if (service.is_job()) return service;
    if (may_store && !one_in(3)) {
      service.storage = pick<Storage>({Storage::kReadOnly, Storage::kAnonymous, Storage::kVolume,
                                       Storage::kBind, Storage::kDevice});
      if (!global && one_in(3)) service.storage = Storage::kStable;
    }
    service.start_first = service.storage != Storage::kStable && one_in(3);
    // A large global service must still be updated before the cluster has to be at rest.
    service.parallelism = number(1, 3) + plan_.hosts / 8;
    service.rolls_back = one_in(2);
    service.health_check = uses(Action::kUnhealthyTask) && !one_in(4);
    service.restarts = !one_in(12);
    return service;
  }

  void add_workload() {
    const bool storage = one_in(3);
    const bool jobs = one_in(4);
    deployed_ = uses(Action::kDeploy) ? kPlannedServices - 1 : number(2, kPlannedServices);
    for (uint32_t service = 0; service < kPlannedServices; ++service) {
      // Only the loss of a service's last task is an outage.
      const bool sole = service == 0 && !one_in(4);
      plan_.services.push_back(choose_service(sole, storage, jobs && service > 0));
      if (service < deployed_)
        plan_.steps.push_back({.action = Action::kDeploy, .service = service});
    }
    if (!uses(Action::kAttach) && !uses(Action::kDetach)) return;
    for (uint32_t endpoints = number(1, 3); endpoints > 0; --endpoints) {
      attached_.push_back({.host = number(0, plan_.hosts - 1)});
      plan_.steps.push_back({.action = Action::kAttach, .at = 1s, .host = attached_.back()});
    }
  }

  Target new_target(Target::By by) {
    return {by, number(0, plan_.hosts + plan_.spare_hosts - 1),
            one_in(3) ? 0 : number(0, deployed_ - 1), ++labels_};
  }

  Target choose_target(Action action) {
    using By = Target::By;
    if (action == Action::kJoin) return {.host = plan_.hosts + number(0, plan_.spare_hosts - 1)};
    if (action == Action::kDetach) return pick(attached_);
    const bool needs_manager = action == Action::kRebootWithoutKey || action == Action::kDemote;
    if (needs_manager && !one_in(4)) return {.host = number(0, plan_.managers - 1)};
    if (breaks_paths(action) && action != Action::kCutLink && one_in(4))
      return new_target(By::kLeader);
    if (focus_) return *focus_;
    // An event matters most on a host that has a fault.
    if (!is_lasting(action) && one_in(2)) return pick(faulty_);
    if (!concerned_.empty() && one_in(3)) return pick(concerned_);
    if (action == Action::kTaskExit || action == Action::kUnhealthyTask)
      return new_target(By::kTask);
    return new_target(pick<By>({By::kIndex, By::kLeader, By::kTask, By::kTask}));
  }

  Step& add_step(Action action, Duration at) {
    const ActionInfo& info = info_of(action);
    Step step{.action = action, .at = at, .host = choose_target(action)};
    const bool to_leader = step.host.by != Target::By::kLeader && !one_in(3);
    step.peer = new_target(to_leader ? Target::By::kLeader : Target::By::kTask);
    step.service =
        step.host.by == Target::By::kTask ? step.host.service : number(0, kPlannedServices - 1);
    if (action == Action::kDeploy && !one_in(3)) step.service = kPlannedServices - 1;
    step.amount = number(info.min_amount, info.max_amount);
    if (one_in(2)) step.amount = number(info.min_amount, step.amount);
    step.variant = bits();
    concerned_.push_back(step.host);
    if (action == Action::kAttach) attached_.push_back(step.host);
    return plan_.steps.emplace_back(step);
  }

  void choose_duration(Step& fault) {
    if (std::exchange(needs_an_hour_, false)) {
      fault.lasts = 1h;
    } else if (!focus_ && (!allows_minutes_ || one_in(3))) {
      fault.lasts = time(2s, kRoundTime);
    } else {
      // The longer ones outlast the eviction hold, and the outcomes that are due after it.
      fault.lasts = RunPlan::kOutcomeTime + (one_in(15) ? time(6min, 7min) : time(0s, kRoundTime));
      if (focus_) fault.lasts += kRoundTime;
      fault.forever = allows_forever_ && !one_in(3);
    }
  }

  void add_round(Duration start, uint32_t faults, uint32_t events) {
    Duration longest{};
    faulty_.clear();
    for (uint32_t fault = 0; fault < faults; ++fault) {
      const Duration at = fault == 0 ? start : start + time(0s, kRoundTime / 2);
      Step& step = add_step(focus_ ? faults_.at(fault) : pick(faults_), at);
      choose_duration(step);
      faulty_.push_back(step.host);
      longest = std::max(longest, step.lasts);
    }
    for (uint32_t event = 0; event < events; ++event) {
      const Duration within = one_in(6) ? longest : std::min<Duration>(longest + 10s, kRoundTime);
      const Duration at = start + time(0s, within);
      add_step(pick(events_), at);
    }
  }

  const uint64_t seed_;
  RunPlan plan_;
  std::vector<Action> faults_;
  std::vector<Action> events_;
  std::vector<Target> concerned_;  // the targets of the steps so far
  std::vector<Target> faulty_;     // those of this round's faults
  std::vector<Target> attached_;
  std::optional<Target> focus_;
  uint32_t deployed_ = 0;  // This many services run from the start.
  uint32_t labels_ = 0;
  bool allows_minutes_ = false;
  bool allows_forever_ = false;
  bool needs_an_hour_ = false;
};

}  // namespace

RunPlan generate_plan(uint64_t seed, uint32_t max_hosts) {
  return PlanGenerator(seed).generate(max_hosts);
}

}  // namespace shoal::cluster_sim
