#include "tests/sim/cluster/search/container_generator.h"

#include <algorithm>
#include <vector>

#include "tests/sim/cluster/search/dice.h"

namespace shoal::cluster_sim {
namespace {

using namespace std::chrono_literals;
using Networks = PlannedContainer::Networks;
using Policy = PlannedContainer::Policy;

constexpr uint64_t kContainerSalt = 0x636f6e7461696e65;
// The targets of the other steps have lower labels.
constexpr uint32_t kFirstLabel = 100;

class ContainerGenerator : private Dice {
 public:
  ContainerGenerator(uint64_t seed, RunPlan& plan) : Dice(seed ^ kContainerSalt), plan_(plan) {
    for (const Step& step : plan.steps) {
      if (is_lasting(step.action)) faults_.push_back(step);
    }
  }

  void generate() {
    if (one_in(2)) return;
    add_first_containers();
    for (uint32_t episodes = number(2, 4); episodes > 0; --episodes) {
      const Step fault = pick(faults_);
      const Duration start = std::max(RunPlan::kCalmTime, fault.at + time(0s, 50s) - 20s);
      const uint32_t kind = number(1, 4);
      if (kind == 1) add_time_without_managers(start);
      if (kind == 2) add_takeover(start);
      if (kind == 3) add_pause_in_service(start);
      if (kind == 4) add_events(start, std::min<Duration>(fault.lasts + 20s, 2min));
    }
  }

 private:
  Target any_host() { return {.host = number(0, plan_.hosts - 1)}; }
  Target any_worker() {
    if (plan_.hosts == plan_.managers) return any_host();
    return {.host = number(plan_.managers, plan_.hosts - 1)};
  }
  // The new label keeps the run from looking up the fault's own target early.
  Target host_of_a_fault() {
    Target target = pick(faults_).host;
    target.host %= plan_.hosts;
    target.label = kFirstLabel + static_cast<uint32_t>(hosts_.size());
    return target;
  }
  uint32_t any_container() { return number(0, static_cast<uint32_t>(hosts_.size()) - 1); }

  PlannedContainer choose_container() {
    return {.policy = pick<Policy>({Policy::kNo, Policy::kOnFailure, Policy::kAlways,
                                    Policy::kAlways, Policy::kUnlessStopped}),
            .networks = pick<Networks>({Networks::kMain, Networks::kSmall, Networks::kSmall,
                                        Networks::kSmall, Networks::kBoth})};
  }

  uint32_t run(const PlannedContainer& container, const Target& host, Duration at) {
    const auto index = static_cast<uint32_t>(hosts_.size());
    plan_.containers.push_back(container);
    hosts_.push_back(host);
    add_event(Action::kRunContainer, index, at);
    return index;
  }

  void add_event(Action action, uint32_t container, Duration at) {
    const ActionInfo& info = info_of(action);
    Step step{.action = action, .at = at, .host = hosts_.at(container), .container = container};
    step.amount = number(info.min_amount, info.max_amount);
    plan_.steps.push_back(step);
  }

  void add_fault(Action action, const Target& host, Duration at, Duration lasts) {
    const ActionInfo& info = info_of(action);
    Step step{.action = action, .at = at, .lasts = lasts, .host = host};
    step.amount = number(info.min_amount, info.max_amount);
    plan_.steps.push_back(step);
  }

  // They all fit into the small network. Those with a fixed address start first.
  void add_first_containers() {
    first_ = one_in(2) ? kSmallNetworkSize : number(3, kSmallNetworkSize);
    for (uint32_t index = 0; index < first_; ++index) {
      PlannedContainer container = choose_container();
      if (container.networks != Networks::kMain && one_in(5)) container.fixed_address = index;
      const Target host = one_in(3) ? host_of_a_fault() : one_in(2) ? any_worker() : any_host();
      run(container, host, container.fixed_address ? 4s : 6s);
    }
  }

  // A container's process ends, or its host reboots, while that host reaches no manager.
  void add_time_without_managers(Duration start) {
    const uint32_t container = number(0, first_ - 1);
    const Target host = hosts_.at(container);
    const Duration lasts = time(100s, 140s);
    const auto outage =
        pick<Action>({Action::kBlockedClusterPort, Action::kIsolation, Action::kBlackout,
                      Action::kDaemonCrash, Action::kPowerFailure});
    if (outage == Action::kDaemonCrash || outage == Action::kPowerFailure) {
      for (uint32_t manager = 0; manager <= plan_.managers / 2; ++manager) {
        add_fault(outage, {.host = manager}, start, lasts);
      }
    } else {
      add_fault(outage, host, start, lasts);
    }
    for (uint32_t events = number(1, 3); events > 0; --events) {
      const Duration at = start + time(0s, 50s);
      const auto action =
          pick<Action>({Action::kCrashContainer, Action::kCrashContainer, Action::kRestartContainer,
                        Action::kPowerFailure, Action::kPowerFailure, Action::kDaemonCrash});
      if (is_lasting(action)) {
        add_fault(action, host, at, time(2s, 20s));
      } else {
        add_event(action, container, at);
      }
    }
  }

  // The operator frees a lease of a node that is down, and mostly gives it to a successor. The node
  // often returns to the other nodes long before it reaches a manager.
  void add_takeover(Duration start) {
    const uint32_t container = number(0, first_ - 1);
    const Target host = hosts_.at(container);
    if (!one_in(5)) {
      add_fault(one_in(4) ? Action::kIsolation : Action::kBlockedClusterPort, host, start,
                time(140s, 180s));
    }
    add_fault(one_in(2) ? Action::kPowerFailure : Action::kDaemonCrash, host, start + time(0s, 5s),
              one_in(3) ? time(2s, 10s) : time(40s, 90s));
    const Duration forced = start + time(35s, 70s);
    add_event(Action::kForceDisconnect, container, forced);
    if (one_in(2)) {
      add_event(one_in(2) ? Action::kCrashContainer : Action::kRestartContainer, container,
                forced + time(0s, 2min));
    }
    if (one_in(6)) return;
    PlannedContainer successor = choose_container();
    successor.networks = plan_.containers.at(container).networks;
    if (one_in(2)) successor.takes_name_of = container;
    if (!one_in(3)) successor.takes_address_of = container;
    run(successor, any_host(), forced + time(500ms, 10s));
  }

  // A container is stopped and started again. Another one may want its name or address meanwhile.
  void add_pause_in_service(Duration start) {
    const uint32_t container = any_container();
    const Duration pause = one_in(2) ? time(2s, 10s) : time(10s, 90s);
    add_event(Action::kStopContainer, container, start);
    if (one_in(4)) add_event(Action::kRenameContainer, container, start + time(0s, pause));
    if (!one_in(4)) add_newcomer(container, start + time(1s, pause));
    add_event(Action::kStartContainer, container, start + pause);
  }

  void add_newcomer(uint32_t rival, Duration at) {
    PlannedContainer container = choose_container();
    if (one_in(4)) container.takes_name_of = rival;
    if (!one_in(3)) {
      container.networks = plan_.containers.at(rival).networks;
      container.takes_address_of = rival;
    }
    const uint32_t index = run(container, any_host(), at);
    if (one_in(3)) add_event(Action::kStopContainer, index, at + time(1s, 20s));
  }

  void add_events(Duration start, Duration within) {
    const uint32_t favorite = any_container();
    for (uint32_t events = number(3, 8); events > 0; --events) {
      const uint32_t container = one_in(2) ? favorite : any_container();
      // Some events arrive while the previous one is still under way.
      const Duration at = one_in(4) ? std::max(start, plan_.steps.back().at) + time(0s, 1s)
                                    : start + time(0s, within);
      const auto action =
          static_cast<Action>(number(static_cast<uint32_t>(Action::kRunContainer),
                                     static_cast<uint32_t>(Action::kRemoveContainer)));
      if (action == Action::kRunContainer) {
        add_newcomer(container, at);
      } else {
        add_event(action, container, at);
      }
      if (one_in(8)) {
        add_fault(one_in(2) ? Action::kPowerFailure : Action::kDaemonCrash, hosts_.at(container),
                  at + 1ms * number(0, 1000), time(2s, 20s));
      }
    }
  }

  RunPlan& plan_;
  std::vector<Step> faults_;   // The plan had these before.
  std::vector<Target> hosts_;  // of each container
  uint32_t first_ = 0;         // This many containers run from the start.
};

}  // namespace

void add_containers(uint64_t seed, RunPlan& plan) { ContainerGenerator(seed, plan).generate(); }

}  // namespace shoal::cluster_sim
