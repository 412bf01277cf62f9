#include "tests/sim/cluster/search/network_generator.h"

#include <algorithm>
#include <map>
#include <vector>

#include "tests/sim/cluster/search/dice.h"

namespace shoal::cluster_sim {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kNetworkSalt = 0x6e6574776f726b73;
// The targets of the other steps have lower labels.
constexpr uint32_t kFirstNetworkLabel = 400;

class NetworkGenerator : private Dice {
 public:
  NetworkGenerator(uint64_t seed, RunPlan& plan) : Dice(seed ^ kNetworkSalt), plan_(plan) {}

  void generate() {
    plan_.encrypted_ingress = one_in(plan_.encrypted ? 2 : 8);
    if (!one_in(4)) return;
    // Without path checks, an update cannot check the new path either.
    if (one_in(2)) plan_.path_checks = true;
    // A further fault often ends an outage early, so a sole fault stays alone.
    adds_faults_ = std::ranges::count_if(plan_.steps, is_lasting, &Step::action) != 1;
    std::map<Overlay, bool> encrypted = {{Overlay::kMain, plan_.encrypted},
                                         {Overlay::kIngress, plan_.encrypted_ingress},
                                         {Overlay::kSmall, plan_.encrypted}};
    for (const Duration start : choose_starts()) {
      Overlay network = one_in(2) ? Overlay::kMain : Overlay::kIngress;
      if (!plan_.containers.empty() && one_in(4)) network = Overlay::kSmall;
      encrypted[network] = add_episode(start, network, !encrypted[network]);
    }
  }

 private:
  using Overlay = PlannedUpdate::Overlay;
  using Moment = PlannedUpdate::Moment;

  // An episode begins just before another step, or before or after a fault makes its node down.
  std::vector<Duration> choose_starts() {
    std::vector<Duration> others;
    for (const Step& step : plan_.steps) {
      if (step.at >= RunPlan::kCalmTime) others.push_back(step.at);
    }
    if (others.empty()) others.push_back(RunPlan::kCalmTime);
    std::vector<Duration> starts(number(1, 3));
    for (Duration& start : starts) {
      const Duration other = pick(others);
      const Duration offset = one_in(3) ? -time(0s, 1s) : time(0s, 30s);
      start = std::max(RunPlan::kCalmTime, other + offset);
    }
    std::ranges::sort(starts);
    return starts;
  }

  Target choose_host() {
    using By = Target::By;
    const By by = pick<By>({By::kIndex, By::kLeader, By::kTask});
    return {by, number(0, plan_.hosts - 1), 0, ++labels_};
  }

  void add_fault(Action action, Duration at, Duration lasts, const Target& host) {
    plan_.steps.push_back(
        {.action = action, .at = std::max(RunPlan::kCalmTime, at), .lasts = lasts, .host = host});
  }

  Step choose_update(Duration at, Overlay network, bool encrypts) {
    Step step{.action = encrypts ? Action::kEncrypt : Action::kDecrypt, .at = at};
    step.update = {.network = network,
                   .force = one_in(2),
                   .adds_subnet = network != Overlay::kSmall && one_in(4)};
    if (!adds_faults_ || one_in(2)) return step;
    step.host = choose_host();
    step.update.fault_at =
        pick<Moment>({Moment::kCheck, Moment::kSwitch, Moment::kFinish, Moment::kReturn});
    step.update.fault =
        pick<Action>({Action::kDaemonCrash, Action::kPowerFailure, Action::kBlackout,
                      Action::kPause, Action::kBlockedClusterPort, Action::kHungDisk,
                      Action::kFailingWrites, Action::kFailingKernel});
    step.lasts = one_in(2) ? time(2s, 8s) : time(15s, 50s);
    const ActionInfo& fault = info_of(step.update.fault);
    step.amount = number(fault.min_amount, fault.max_amount);
    return step;
  }

  // Returns whether the last command encrypts the network.
  bool add_episode(Duration start, Overlay network, bool encrypts) {
    const Step first = choose_update(start, network, encrypts);
    plan_.steps.push_back(first);
    const uint32_t kind = adds_faults_ ? number(1, 6) : 0;
    if (kind == 1) {
      // The new path to one host is broken.
      plan_.path_checks = true;
      const Duration at = start - time(0s, 5s);
      const Duration lasts = time(10s, 60s);
      add_fault(encrypts ? Action::kBlockedTunnelPort : Action::kBlockedDataPort, at, lasts,
                choose_host());
    } else if (kind == 2) {
      // A host starts from its cache afterwards.
      const Target host = choose_host();
      const Duration cut = start + time(1s, 10s);
      add_fault(Action::kBlockedClusterPort, cut, time(20s, 50s), host);
      add_fault(one_in(2) ? Action::kPowerFailure : Action::kDaemonCrash, cut + 1s, 3s, host);
    }
    if (one_in(2)) return encrypts;
    const Duration later = start + (one_in(2) ? time(0s, 2s) : time(2s, 40s));
    if (one_in(2)) {
      plan_.steps.push_back(choose_update(later, network, !encrypts));
      return !encrypts;
    }
    Step again{.action = first.action, .at = later};
    again.update = {
        .network = network, .force = one_in(2), .adds_subnet = first.update.adds_subnet};
    plan_.steps.push_back(again);
    return encrypts;
  }

  RunPlan& plan_;
  bool adds_faults_ = false;
  uint32_t labels_ = kFirstNetworkLabel;
};

}  // namespace

void add_network_updates(uint64_t seed, RunPlan& plan) { NetworkGenerator(seed, plan).generate(); }

}  // namespace shoal::cluster_sim
