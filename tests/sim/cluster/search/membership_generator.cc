#include "tests/sim/cluster/search/membership_generator.h"

#include <algorithm>
#include <vector>

#include "tests/sim/cluster/search/dice.h"

namespace shoal::cluster_sim {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kMembershipSalt = 0x6d656d6265727368;
// The targets of the other steps have lower labels.
constexpr uint32_t kFirstMemberLabel = 200;
// No command of the membership core has more parts.
constexpr uint32_t kMaxParts = 16;

class MembershipGenerator : private Dice {
 public:
  MembershipGenerator(uint64_t seed, RunPlan& plan) : Dice(seed ^ kMembershipSalt), plan_(plan) {}

  void generate() {
    if (!one_in(4)) return;
    plan_.other_ports = one_in(2);
    plan_.autolock = one_in(3);
    plan_.init_fails_at = power_failure();
    // Long faults would often keep the operator from doing anything.
    if (!one_in(3)) {
      std::erase_if(plan_.steps, [](const Step& step) { return step.at >= RunPlan::kCalmTime; });
    }
    add(Action::kBackup, RunPlan::kCalmTime - 1s);
    Duration start = RunPlan::kCalmTime + time(0s, 10s);
    for (uint32_t episodes = one_in(3) ? 2 : 1; episodes > 0; --episodes) {
      const uint32_t kind = number(1, 9);
      const Duration end = kind == 1   ? add_second_join(start)
                           : kind == 2 ? add_new_address(start)
                           : kind <= 4 ? add_new_managers(start)
                                       : add_recovery(start);
      if (plan_.autolock && one_in(2)) {
        add_fault(Action::kRebootWithoutKey, time(start, end), time(30s, 50s),
                  {.host = number(0, plan_.managers - 1)});
      }
      start = end + time(0s, 30s);
    }
  }

 private:
  Target any_host() { return {.host = number(0, plan_.hosts - 1)}; }
  Target any_worker() {
    if (plan_.hosts == plan_.managers) return any_host();
    return {.host = number(plan_.managers, plan_.hosts - 1)};
  }
  Target host_of_a_task() { return {Target::By::kTask, any_host().host, 0, ++labels_}; }
  uint32_t power_failure() { return one_in(3) ? number(1, number(6, kMaxParts)) : 0; }

  Step& add(Action action, Duration at, const Target& host = {}) {
    const ActionInfo& info = info_of(action);
    Step step{.action = action, .at = at, .host = host, .peer = any_host(), .variant = bits()};
    step.amount = number(info.min_amount, info.max_amount);
    return plan_.steps.emplace_back(step);
  }
  void add_command(Action action, Duration at, const Target& host) {
    const uint32_t part = power_failure();
    add(action, at, host).fails_at = part;
  }
  Duration add_fault(Action action, Duration at, Duration lasts, const Target& host) {
    add(action, at, host).lasts = lasts;
    return at + lasts;
  }

  // These four return the time of their last step.
  Duration add_second_join(Duration start) {
    const Target host = one_in(2) ? host_of_a_task() : any_host();
    add_command(Action::kLeave, start, host);
    if (one_in(4)) add_fault(Action::kBlockedClusterPort, start, time(5s, 30s), host);
    const Duration back = start + time(2s, 40s);
    add_command(Action::kJoinAgain, back, host);
    if (one_in(2)) add(Action::kRemoveLostNodes, start + time(5s, 50s));
    return back;
  }

  Duration add_new_address(Duration start) {
    const Target host = one_in(2) ? host_of_a_task() : any_host();
    const Duration at = start + time(5s, 15s);
    add(Action::kMove, at, host);
    if (one_in(3)) add_fault(Action::kPowerFailure, at - 1s, time(2s, 30s), host);
    if (one_in(2)) return add_fault(Action::kPowerFailure, start, time(20s, 70s), any_host());
    return add_fault(Action::kBlockedClusterPort, start, time(20s, 70s), host);
  }

  Duration add_new_managers(Duration start) {
    const Target away = any_worker();
    const Duration replaced = start + time(1s, 20s);
    add(Action::kReplaceManagers, replaced, away);
    if (one_in(2)) add(Action::kRemoveLostNodes, replaced + time(15s, 30s));
    return add_fault(one_in(4) ? Action::kIsolation : Action::kPowerFailure, start, time(50s, 70s),
                     away);
  }

  Duration add_recovery(Duration start) {
    if (start < RunPlan::kCalmTime + 20s && !one_in(3)) make_database(plan_.services.front());
    if (one_in(2)) add(Action::kBackup, start);
    // The operator deploys this service again after the recovery.
    const bool redeploys =
        std::ranges::count(plan_.steps, Action::kDeploy, &Step::action) == 2 && one_in(2);
    if (redeploys) {
      make_database(plan_.services.back());
      add(Action::kDeploy, start + 1s).service = 2;
    }
    for (uint32_t changes = number(1, 4); changes > 0; --changes) add_change(start + time(1s, 12s));
    const Duration lost = start + time(25s, 35s);
    const auto loss =
        pick<Action>({Action::kDestroyManagers, Action::kDestroyManagers, Action::kDamageManagers,
                      Action::kManagersAway, Action::kManagersAway});
    const bool survivor = plan_.managers > 1 && one_in(3);
    add(loss, lost).amount = survivor ? 1 : 0;
    const Duration away = loss == Action::kManagersAway ? time(30s, 70s) : time(2s, 4s);
    plan_.steps.back().lasts = away;
    if (one_in(2)) {
      const auto fault = pick<Action>({Action::kBlockedClusterPort, Action::kIsolation,
                                       Action::kDaemonCrash, Action::kPowerFailure});
      add_fault(fault, lost, time(30s, 80s), host_of_a_task());
    }
    const Duration recovered = lost + time(6s, 20s);
    if (one_in(3)) add_mishap(lost + time(0s, 40s));
    const bool salvaged = loss == Action::kDamageManagers && plan_.managers == 1 && one_in(2);
    add_command(survivor || salvaged ? Action::kForceNewCluster : Action::kRestore, recovered,
                any_worker());
    for (uint32_t changes = number(1, 3); changes > 0; --changes) {
      // The first nodes report to the new manager within seconds.
      add_change(recovered + time(0s, one_in(2) ? 2s : 15s));
    }
    if (redeploys) add(Action::kDeploy, recovered + time(0s, 15s)).service = 2;
    if (!one_in(3)) add(Action::kRemoveLostNodes, recovered + time(2s, 30s));
    if (one_in(2)) add_command(Action::kJoinAgain, recovered + time(2s, 30s), any_host());
    if (loss != Action::kManagersAway) return recovered + 30s;
    return add(Action::kSettleSplit, lost + away + time(10s, 30s)).at;
  }

  void add_mishap(Duration at) {
    const auto action = pick<Action>(
        {Action::kPowerFailure, Action::kDaemonCrash, Action::kMove, Action::kPromote});
    const Target leader{Target::By::kLeader, any_host().host, 0, ++labels_};
    const bool lasts = is_lasting(action);
    add_fault(action, at, lasts ? time(1s, 10s) : 0s, lasts && one_in(2) ? leader : any_worker());
  }

  void make_database(PlannedService& service) {
    service.mode = PlannedService::Mode::kReplicated;
    service.storage = PlannedService::Storage::kStable;
    service.replicas = number(1, 2);
    service.start_first = false;
    service.stops_slowly = true;
  }

  // A backup lacks the changes that follow it.
  void add_change(Duration at) {
    const uint32_t kind = number(1, 10);
    if (kind <= 3) return add_slot_move(at);
    if (kind <= 5) return add_container(at);
    if (kind == 6) {
      const Target host = one_in(2) ? host_of_a_task() : any_worker();
      add(Action::kLeave, at, host);
      add(Action::kJoinAgain, at + time(2s, 5s), host);
      add(Action::kReleaseSlots, at + 12s);
      return;
    }
    const auto action =
        pick<Action>({Action::kScale, Action::kScale, Action::kScale, Action::kUpdate,
                      Action::kUpdate, Action::kTaskExit, Action::kAttach, Action::kDeploy,
                      Action::kRemoveService, Action::kRemoveNode});
    const uint32_t service = number(0, static_cast<uint32_t>(plan_.services.size()) - 1);
    add(action, at, any_worker()).service = service;
  }

  void add_slot_move(Duration at) {
    const Target host = host_of_a_task();
    add(Action::kDrain, at, host);
    add(Action::kReleaseSlots, at + 11s);
    if (!one_in(3)) add(Action::kActivate, at + 12s, host);
  }

  void add_container(Duration at) {
    const auto count = static_cast<uint32_t>(plan_.containers.size());
    if (count > 0 && one_in(2)) {
      const auto action = pick<Action>({Action::kStopContainer, Action::kRenameContainer,
                                        Action::kRemoveContainer, Action::kRestartContainer});
      const uint32_t container = number(0, count - 1);
      add(action, at).container = container;
      if (action != Action::kStopContainer) return;
      add(Action::kStartContainer, at + time(2s, 8s)).container = container;
      return;
    }
    using Networks = PlannedContainer::Networks;
    plan_.containers.push_back({.policy = PlannedContainer::Policy::kAlways,
                                .networks = one_in(3) ? Networks::kSmall : Networks::kMain});
    add(Action::kRunContainer, at, any_worker()).container = count;
  }

  RunPlan& plan_;
  uint32_t labels_ = kFirstMemberLabel;
};

}  // namespace

void add_membership(uint64_t seed, RunPlan& plan) { MembershipGenerator(seed, plan).generate(); }

}  // namespace shoal::cluster_sim
